package kerberos

import (
	"testing"
	"time"

	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/keytab"
)

func TestLacksAES(t *testing.T) {
	table := keytab.New()
	for _, kind := range []int32{etypeID.RC4_HMAC, etypeID.AES128_CTS_HMAC_SHA1_96} {
		check(t, table.AddEntry("zookeeper/a", "R", "password", time.Unix(1, 0), 1, kind))
		data, err := table.Marshal()
		if got := LacksAES(data); err != nil || got != (kind == etypeID.RC4_HMAC) {
			t.Errorf("after a key of type %d: %v, %v", kind, got, err)
		}
	}
}
