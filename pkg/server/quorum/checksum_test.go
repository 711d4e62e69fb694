package quorum

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"reflect"
	"testing"
	"testing/iotest"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

func blocksOf(r io.Reader) io.Reader { return &blockReader{from: bufio.NewReaderSize(r, linkBuffer)} }

func flipped(b []byte, bit int) []byte {
	b = bytes.Clone(b)
	b[bit/8] ^= 1 << (bit % 8)
	return b
}

func TestBlocksKeepTheBytes(t *testing.T) {
	for _, size := range []int{0, 1, maxBlock, maxBlock + 1, 9 * linkBuffer} {
		want := bytes.Repeat([]byte("0123456"), size)[:size]
		var wire bytes.Buffer
		if n, err := (&blockWriter{to: &wire}).Write(want); n != size || err != nil {
			t.Fatal(n, err)
		}
		if got, err := io.ReadAll(blocksOf(iotest.HalfReader(&wire))); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%d bytes: got %d, %v", size, len(got), err)
		}
	}
}

// No byte of a damaged block or of a later one is returned, and the reader does not wait for more.
func TestEveryBitOfABlockIsChecked(t *testing.T) {
	testutil.Repeating(t)
	block := new(blockWriter).encode([]byte("amount=100"))
	for bit := range 8 * len(block) {
		r := blocksOf(bytes.NewReader(flipped(bytes.Repeat(block, 3), 8*len(block)+bit)))
		for _, want := range []string{"amount=100", ""} {
			if got, err := io.ReadAll(r); string(got) != want || !errors.Is(err, errChecksum) {
				t.Fatalf("bit %d: %q, %v", bit, got, err)
			}
		}
	}
}

// A damaged vote is refused, unless the damage is in the mark of its seal.
func TestEveryBitOfAVoteIsChecked(t *testing.T) {
	testutil.Repeating(t)
	sent := vote(2, 1)
	sent.Version, sent.Sender = 2, &zab.Identity{Run: 7, Address: "a:2888"}
	b := appendNotification(nil, sent, "members")
	want, _, err := parseNotification(b)
	if err != nil {
		t.Fatal(err)
	}
	for bit := range 8 * len(b) {
		if got, text, err := parseNotification(flipped(b, bit)); err == nil && (text != "members" || !reflect.DeepEqual(got, want)) {
			t.Errorf("bit %d: %+v with %q", bit, got, text)
		}
	}
}
