package transport

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/shellquote"
)

// hop is one login on the way to a host, with all settings resolved.
type hop struct {
	on             string // for messages
	user           string
	password       *Password // may be nil
	host, port     string
	network        string        // tcp, tcp4 or tcp6
	bind           string        // local address; empty for any
	command        *proxyCommand // ProxyCommand; nil for TCP
	identities     []identity
	certificates   []identity // of CertificateFile
	identitiesOnly bool
	agentSocket    string
	methods        []string // authentication methods, in order
	prompts        int      // how often the user is asked for a password
	algorithms     algorithms
	kerberos       bool // the config enables logins with Kerberos tickets
	keys           *hostKeys
	timeout        time.Duration
	tokens         map[byte]string // values of %h and the other tokens
	unused         []string        // settings that zkctl does not support, for the message after a failed login
	doubts         []string        // lines of the config that are probably wrong, for the same message
}

type identity struct {
	path  string
	named bool // it is configured, so report it if it is missing
}

func (h *hop) addr() string { return net.JoinHostPort(h.host, h.port) }

// String identifies the hop among the bastions. Hops that connect, check the host or log in differently share no connection.
func (h *hop) String() string {
	name := fmt.Sprintf("%s@%s over %s from %q as %s in %q with %v", h.user, h.addr(), h.network, h.bind, h.keys.name, h.keys.files, h.identities)
	if h.command != nil {
		name += " through " + h.command.line
	}
	return name
}

// settle resolves the settings of a hop from the target, the ssh config and the defaults.
func (d *Dialer) settle(t Target, q configQuery, cfg clientConfig) (*hop, error) {
	h := &hop{on: t.Name, password: t.Password, host: cfg.host, port: strconv.Itoa(t.Port), timeout: t.ConnectTimeout, bind: cfg.get("bindaddress"), unused: cfg.unknown, doubts: cfg.doubts}
	if s, ok := cfg.values["refuseconnection"]; ok {
		return nil, fmt.Errorf("%s: RefuseConnection: %s", s.place, oneLine(strings.Join(s.words, " ")))
	}
	if t.Port == 0 {
		h.port = cmp.Or(cfg.get("port"), "22")
	}
	if n, err := strconv.ParseUint(h.port, 10, 16); err != nil || n == 0 {
		return nil, fmt.Errorf("%q is not a port%s", h.port, cfg.at("port"))
	}
	var err error
	if h.user, err = d.userName(t, q, cfg, h); err != nil {
		return nil, err
	}
	if h.user == "" {
		return nil, errors.New("no login name given")
	}
	if h.timeout <= 0 {
		h.timeout = d.opts.ConnectTimeout
		if s := cfg.get("connecttimeout"); s != "" && !strings.EqualFold(s, "none") {
			limit, ok := configTime(s)
			if !ok {
				return nil, fmt.Errorf("ConnectTimeout: %q is not a time%s", s, cfg.at("connecttimeout"))
			}
			h.timeout = limit
		}
	}
	family := strings.ToLower(cmp.Or(cfg.get("addressfamily"), "any"))
	if h.network = map[string]string{"any": "tcp", "inet": "tcp4", "inet6": "tcp6"}[family]; h.network == "" {
		return nil, fmt.Errorf("AddressFamily: %q is not any, inet or inet6%s", family, cfg.at("addressfamily"))
	}
	jump, command := cfg.proxy()
	h.tokens = tokens(q, h.host, h.port, h.user, cfg.get("hostkeyalias"), jump.text)
	e := expansion{home: d.opts.Home, tokens: h.tokens}
	if err := d.settleCommand(h, cfg, command, e); err != nil {
		return nil, err
	}
	if h.algorithms, err = cfg.algorithms(); err != nil {
		return nil, err
	}
	d.settleMethods(h, cfg)
	if err := d.settleAgent(h, cfg, e); err != nil {
		return nil, err
	}
	if err := d.settleIdentities(h, t, cfg, e); err != nil {
		return nil, err
	}
	return h, d.settleHostKeys(h, t, cfg, e)
}

// userName returns the login name. User supports tokens and variables since OpenSSH 10.
func (d *Dialer) userName(t Target, q configQuery, cfg clientConfig, h *hop) (string, error) {
	s, ok := cfg.values["user"]
	if t.User != "" || !ok {
		return cmp.Or(t.User, d.opts.LocalUser), nil
	}
	jump, _ := cfg.proxy()
	values := tokens(q, h.host, h.port, "", cfg.get("hostkeyalias"), jump.text)
	delete(values, 'r')
	delete(values, 'C')
	return expansion{tokens: values}.setting("User", s, s.word())
}

// at returns the place of a setting, to be appended to a message.
func (c clientConfig) at(keyword string) string {
	if s, ok := c.values[keyword]; ok {
		return " (" + s.place + ")"
	}
	return ""
}

func (d *Dialer) settleCommand(h *hop, cfg clientConfig, command setting, e expansion) error {
	if command.text == "" {
		return nil
	}
	if cfg.yes("proxyusefdpass") {
		return fmt.Errorf("%s: zkctl does not support ProxyUseFdpass; use a ProxyCommand that copies data, such as nc without -F"+useOpenSSH, cfg.values["proxyusefdpass"].place)
	}
	line, err := expandTokens(command.text, e.tokens)
	if err != nil {
		return fmt.Errorf("%s: ProxyCommand: %w", command.place, err)
	}
	h.command = &proxyCommand{line: line, place: command.place}
	return nil
}

func (d *Dialer) settleMethods(h *hop, cfg clientConfig) {
	h.prompts, h.kerberos = maxAsk, cfg.yes("gssapiauthentication")
	if n, err := strconv.Atoi(cfg.get("numberofpasswordprompts")); err == nil && n > 0 {
		h.prompts = n
	}
	for _, m := range strings.Split(cmp.Or(cfg.get("preferredauthentications"), "publickey,keyboard-interactive,password"), ",") {
		off := map[string]string{"publickey": "pubkeyauthentication", "keyboard-interactive": "kbdinteractiveauthentication", "password": "passwordauthentication"}[m]
		if off != "" && !cfg.no(off) && (m == "publickey" || !cfg.yes("batchmode")) {
			h.methods = append(h.methods, m)
		}
	}
	for _, keyword := range []string{"bindinterface", "hostbasedauthentication", "pkcs11provider"} {
		if s := cfg.values[keyword]; s.word() != "" && !strings.EqualFold(s.word(), "none") && !cfg.no(keyword) {
			h.unused = append(h.unused, fmt.Sprintf("%s (%s)", keyword, s.place))
		}
	}
}

func (d *Dialer) settleAgent(h *hop, cfg clientConfig, e expansion) error {
	s, ok := cfg.values["identityagent"]
	if !ok || s.word() == "SSH_AUTH_SOCK" {
		h.agentSocket = d.opts.AgentSocket
		return nil
	}
	if strings.EqualFold(s.word(), "none") {
		return nil
	}
	socket, err := e.setting("IdentityAgent", s, s.word())
	if name, ok := strings.CutPrefix(socket, "$"); ok {
		if socket = os.Getenv(name); name == "SSH_AUTH_SOCK" {
			socket = d.opts.AgentSocket
		}
	}
	h.agentSocket = socket
	return err
}

func (d *Dialer) settleIdentities(h *hop, t Target, cfg clientConfig, e expansion) error {
	h.identitiesOnly = cfg.yes("identitiesonly")
	for _, f := range t.IdentityFiles {
		h.identities = append(h.identities, identity{path: e.given(f), named: true})
	}
	for _, list := range []struct {
		keyword string
		from    []setting
		to      *[]identity
	}{{"IdentityFile", cfg.identities, &h.identities}, {"CertificateFile", cfg.certificates, &h.certificates}} {
		for _, s := range list.from {
			if strings.EqualFold(s.word(), "none") {
				continue
			}
			path, err := e.setting(list.keyword, s, s.word())
			if err != nil {
				return err
			}
			*list.to = append(*list.to, identity{path: path, named: true})
		}
	}
	if len(t.IdentityFiles) == 0 && len(cfg.identities) == 0 {
		for _, name := range []string{"id_ed25519", "id_ecdsa", "id_rsa", "id_ed25519_sk", "id_ecdsa_sk"} {
			h.identities = append(h.identities, identity{path: filepath.Join(d.opts.Home, ".ssh", name)})
		}
	}
	return nil
}

func (d *Dialer) settleHostKeys(h *hop, t Target, cfg clientConfig, e expansion) (err error) {
	h.keys = newHostKeys(t.Name, h.host, h.port, cfg.get("hostkeyalias"))
	if err := d.knownHosts(h.keys, t, cfg, e); err != nil {
		return err
	}
	// StrictHostKeyChecking=yes takes precedence over AcceptNewHostKeys. Its laxer values have no effect.
	h.keys.acceptNew = d.opts.AcceptNewHostKeys && !cfg.yes("stricthostkeychecking")
	h.keys.hash = cfg.yes("hashknownhosts")
	h.keys.supported = h.algorithms.hostKeys
	for _, keyword := range []string{"nohostauthenticationforlocalhost", "verifyhostkeydns"} {
		if s := cfg.values[keyword]; s.word() != "" && !cfg.no(keyword) {
			h.keys.unused = append(h.keys.unused, fmt.Sprintf("%s (%s)", keyword, s.place))
		}
	}
	h.keys.accepted = &d.accepted
	if s, ok := cfg.values["knownhostscommand"]; ok && !strings.EqualFold(s.text, "none") {
		h.keys.command = &knownHostsCommand{setting: s, tokens: e.tokens}
	}
	h.keys.revokedFiles, err = e.files("RevokedHostKeys", cfg.values["revokedhostkeys"])
	return err
}

// knownHosts sets the files with known host keys: first those of the user, of which the first receives new keys, and
// then the global ones, which are never written.
func (d *Dialer) knownHosts(keys *hostKeys, t Target, cfg clientConfig, e expansion) error {
	var global []string
	for _, f := range orWords(cfg.values["globalknownhostsfile"], "/etc/ssh/ssh_known_hosts", "/etc/ssh/ssh_known_hosts2").words {
		if !strings.EqualFold(f, "none") {
			global = append(global, expandHome(f, e.home))
		}
	}
	files := t.KnownHosts
	if len(files) == 0 {
		files = d.opts.KnownHosts
	}
	if len(files) > 0 {
		keys.files = lists.Map(lists.Map(files, e.given), noneAsNull)
		keys.add = lists.First(keys.files, func(f string) bool { return !slices.Contains(global, f) })
		return nil
	}
	own, err := e.files("UserKnownHostsFile", orWords(cfg.values["userknownhostsfile"], "~/.ssh/known_hosts", "~/.ssh/known_hosts2"))
	keys.add, keys.files = own[0], append(own, global...)
	return err
}

func orWords(s setting, otherwise ...string) setting {
	if len(s.words) == 0 {
		s.words = otherwise
	}
	return s
}

// remark lists settings of the ssh config that are not supported or probably wrong, to be appended to a message.
func (h *hop) remark() string {
	text := ""
	if len(h.unused) > 0 {
		text = "; zkctl does not know these settings of the ssh config: " + strings.Join(h.unused, ", ") + useOpenSSH
	}
	if len(h.doubts) > 0 {
		text += "; " + strings.Join(h.doubts, "; ")
	}
	return text
}

// byHand returns the command with which the user can try the login.
func (h *hop) byHand() string {
	return "ssh -p " + shellquote.Word(h.port) + " " + shellquote.Operand(h.user+"@"+h.host)
}
