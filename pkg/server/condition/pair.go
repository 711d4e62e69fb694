package condition

import "strings"

// The word envi shows each condition as a pair, after the pairs that Apache has:
//
//	zkctl.condition.CODE=GRAVITY: TEXT; do: COMMAND
//	zkctl.cause.CODE=CAUSE
const (
	keyPrefix   = "zkctl.condition."
	causePrefix = "zkctl.cause."
	doMark      = "; do: "
)

// Pair returns the condition as a key and a value for the word envi.
func (c Condition) Pair() (key, value string) {
	value = string(c.Gravity) + ": " + c.Text
	if c.Do != "" {
		value += doMark + c.Do
	}
	return keyPrefix + string(c.Code), value
}

// CausePair returns the pair with the cause. The word envi has it only if there is one.
func (c Condition) CausePair() (key, value string) {
	return causePrefix + string(c.Code), string(c.Cause)
}

// Parse parses a pair of the word envi; ok is false if it is not a condition. Its cause is that of a server which sends no
// [Condition.CausePair].
func Parse(key, value string) (c Condition, ok bool) {
	code, ok := strings.CutPrefix(key, keyPrefix)
	if !ok || code == "" {
		return Condition{}, false
	}
	c.Code = Code(code)
	c.Gravity = c.Code.Gravity()
	for _, g := range []Gravity{Error, Warning} {
		if text, found := strings.CutPrefix(value, string(g)+": "); found {
			c.Gravity, value = g, text
			break
		}
	}
	c.Text = value
	if i := strings.LastIndex(value, doMark); i >= 0 {
		c.Text, c.Do = value[:i], value[i+len(doMark):]
	}
	c.Cause = c.formerCause()
	return c, true
}

// formerCause finds the cause in the sentences of releases up to 0.4, which do not report it.
func (c Condition) formerCause() Cause {
	switch {
	case (c.Code == CertificateExpires || c.Code == CertificateInvalid) && strings.Contains(c.Text, " expired on "):
		return Expired
	case c.Code == FilesGone && strings.Contains(c.Do, "--new-disk"):
		return OtherDisk
	case c.Code == KeptOut && strings.HasPrefix(c.Do, StopDuplicate+" if "):
		return OlderCopy
	case c.Code == KeptOut && strings.HasPrefix(c.Do, StopDuplicate):
		return SameID
	}
	return ""
}
