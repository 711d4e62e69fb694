package page

import (
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/ensemble"
)

// With enforced logins, the page shows clients only after a user of the JAAS file has signed in.
func TestEnforcedLogin(t *testing.T) {
	jaas := testutil.TempFile(t, "jaas.conf", `Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_admin="secret"; };`)
	b := startBrowser(t)
	e := ensemble.Start(t, ensemble.Options{
		Direct: true,
		Config: map[string]string{
			"admin.enableServer": "true", "java.security.auth.login.config": jaas, "superUser": "admin", "sessionRequireClientSASLAuth": "true",
			"authProvider.sasl": "org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
		},
		Launch: func(sid int) ensemble.Launcher { return withAdminAddress(t, sid) },
	})
	p := b.open(t, address(e, 1), "#overview", 1280, false, "Failed to load resource")
	p.shows("Sign in")
	value[string](p, "location.hash = '#clients'")
	p.shows("this server serves only users of the scheme sasl: sign in")
	p.click("Sign in")
	p.fillIn("user", "admin")
	p.fillIn("password", "wrong")
	p.click("Sign in")
	p.shows("check the name and the password")
	p.fillIn("password", "secret")
	p.click("Sign in")
	p.shows("0 of 0")
}

// A made-up user is refused, and a guest may change what is open.
func TestGuest(t *testing.T) {
	b := startBrowser(t)
	e := ensemble.Start(t, ensemble.Options{
		Direct: true, Config: map[string]string{"admin.enableServer": "true"},
		Launch: func(sid int) ensemble.Launcher { return withAdminAddress(t, sid) },
	})
	p := b.open(t, address(e, 1), "#znodes/", 1280, false, "Failed to load resource")
	p.shows("Sign in")
	p.click("Sign in")
	p.fillIn("user", "made-up")
	p.click("Sign in")
	p.shows("the server knows no user with this name and password")
	value[string](p, "document.querySelector('[name=user]').value = ''")
	p.click("Sign in")
	p.shows("Sign out guest")
	p.shows("Create…")
}
