package kerberos

import (
	"context"
	"errors"
	"fmt"

	"github.com/jcmturner/gokrb5/v8/iana/errorcode"
)

// Verify logs in with the keytab, and returns an error only if a KDC shows that the keytab is useless. A service that only
// accepts logins may be forbidden to log in, so with onlyKey nothing but a wrong key counts.
func (in *Initiator) Verify(ctx context.Context, onlyKey bool) (err error) {
	defer contain(&err, "a key or an answer of the KDC")
	_, err = in.grantingFromKeytab(ctx)
	useless := errors.Is(err, errWrongKey)
	if r, ok := errors.AsType[*refusal](err); ok {
		useless = r.code == errorcode.KDC_ERR_PREAUTH_FAILED || !onlyKey && r.code != errorcode.KDC_ERR_SVC_UNAVAILABLE
	}
	if !useless {
		return nil
	}
	return fmt.Errorf("log in as %s with %s: %w", in.client, in.from.Keytab, err)
}
