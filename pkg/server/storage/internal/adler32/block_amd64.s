#include "textflag.h"

// The weights of the bytes in a vector: 32 down to 1.
DATA weights<>+0(SB)/8, $0x191a1b1c1d1e1f20
DATA weights<>+8(SB)/8, $0x1112131415161718
DATA weights<>+16(SB)/8, $0x090a0b0c0d0e0f10
DATA weights<>+24(SB)/8, $0x0102030405060708
GLOBL weights<>(SB), RODATA|NOPTR, $32

// TOTAL adds the eight words of y, whose lower half is x, and leaves the result in AX.
#define TOTAL(y, x) \
	VEXTRACTI128 $1, y, X6; \
	VPADDD       X6, x, x;  \
	VPSHUFD      $0x4e, x, X6; \
	VPADDD       X6, x, x;  \
	VPSHUFD      $0xb1, x, X6; \
	VPADDD       X6, x, x;  \
	VMOVD        x, AX

// func blockSums(b []byte) (plain, weighted uint32)
TEXT ·blockSums(SB), NOSPLIT, $0-32
	MOVQ     b_base+0(FP), SI
	MOVQ     b_len+8(FP), CX
	VPXOR    Y0, Y0, Y0        // the sum of the bytes
	VPXOR    Y1, Y1, Y1        // the sum with the weights within each vector
	VPXOR    Y2, Y2, Y2        // the sum of Y0 before each vector
	VPXOR    Y3, Y3, Y3        // zeros
	VMOVDQU  weights<>(SB), Y4
	VPCMPEQW Y5, Y5, Y5
	VPSRLW   $15, Y5, Y5       // ones of 16 bits

loop:
	VMOVDQU    (SI), Y6
	VPADDD     Y0, Y2, Y2
	VPSADBW    Y3, Y6, Y7
	VPADDD     Y7, Y0, Y0
	VPMADDUBSW Y4, Y6, Y6
	VPMADDWD   Y5, Y6, Y6
	VPADDD     Y6, Y1, Y1
	ADDQ       $32, SI
	SUBQ       $32, CX
	JNZ        loop

	VPSLLD $5, Y2, Y2
	VPADDD Y2, Y1, Y1
	TOTAL(Y0, X0)
	MOVL   AX, plain+24(FP)
	TOTAL(Y1, X1)
	MOVL   AX, weighted+28(FP)
	VZEROUPPER
	RET
