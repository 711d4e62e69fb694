package secret

import (
	"strings"
	"testing"
)

func TestKeys(t *testing.T) {
	for key, want := range map[string]bool{
		"ssl.keyStore.password": true, "DigestAuthenticationProvider.superDigest": true, "PASSWD": true, "db_pwd": true, "key.passphrase": true,
		"vault.secret": true, "vault.secretFile": true, "AUTH_TOKEN": true, "aws.credentials": true, "api-key": true, "privateKey": true, "passwords[0]": true,
		"KEYSTORE_PASS": true, "storepass": true, "bypass": false,

		"dataDir": false, "digest.enabled": false, "ssl.keyStore.location": false, "ssl.keyStore.passwordPath": false, "keyPasswordFile": false,
		"ZKCTL_TLS_KEY_PASSWORD_FILE": false, "connection_throttle_tokens": false, "zookeeper.connectionMaxTokens": false,
	} {
		if Key(key) != want || (Value(key, "hush") == Masked) != want {
			t.Errorf("%s: Key is %t, Value is %q", key, Key(key), Value(key, "hush"))
		}
		for _, separator := range []string{"=", " = ", ": ", ":", " ", "\t"} {
			for _, form := range []Form{Settings, YAML} {
				line := key + separator + "hush\n"
				if got := Text(form, line); want && got != key+separator+Masked+"\n" || !want && got != line {
					t.Errorf("%q becomes %q", line, got)
				}
			}
		}
	}
}

func TestArgs(t *testing.T) {
	const x = Masked
	for typed, want := range map[string]string{
		"install -i hosts.yaml --yes":                   "install -i hosts.yaml --yes",
		"remove --same-password zk3":                    "remove --same-password zk3",
		"status --tls-key-password-file /p":             "status --tls-key-password-file /p",
		"start -Dzookeeper.ssl.keyStore.password=x=y z": "start -Dzookeeper.ssl.keyStore.password=" + x + " z",
		"mysql --password abc db --token=t --secret -v": "mysql --password " + x + " db --token=" + x + " --secret -v",
		"env API_KEY=5 curl https://ann:pw@host/":       "env API_KEY=" + x + " curl https://" + x + "@host/",
	} {
		if got := strings.Join(Args(strings.Fields(typed)), " "); got != want {
			t.Errorf("%s\nbecomes %s", typed, got)
		}
	}
}

func TestLoginInURL(t *testing.T) {
	for value, want := range map[string]string{
		"https://bob:hush@a:1/x": "https://" + Masked + "@a:1/x", "https://a:1/x@y": "https://a:1/x@y", "bob@a:1": "bob@a:1",
	} {
		if got := Value("my.url", value); got != want || In("my.url", value) != (want != value) {
			t.Errorf("%s: Value is %s, In is %t", value, got, In("my.url", value))
		}
	}
}
