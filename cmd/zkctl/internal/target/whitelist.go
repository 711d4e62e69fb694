package target

import (
	"errors"
	"fmt"
	"strings"

	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// WhitelistKey is the key of zoo.cfg with the words that a server answers.
const WhitelistKey = "4lw.commands.whitelist"

// Explain adds the change to the inventory that allows the word.
func (t Target) Explain(word string, err error) error {
	if t.Server == nil || !errors.Is(err, fourletter.ErrNotWhitelisted) {
		return err
	}
	return &problem.Problem{Op: word, On: t.Title(), Err: fourletter.ErrNotWhitelisted, Do: t.Allow(word)}
}

// Allow says what to change so that the server answers a word.
func (t Target) Allow(word string) string {
	allowed, _ := t.Server.Config.Get(WhitelistKey)
	list := strings.TrimPrefix(allowed+", "+word, ", ")
	if t.Server.IsApache() {
		return fmt.Sprintf("add %s to %s in %s on the hosts, or in the flags of the JVM if it is there, and run zkctl restart", word, WhitelistKey, t.Server.Apache.Config)
	}
	return fmt.Sprintf("put \"%s: %s\" below config: in the inventory and run zkctl install, which writes %s=%s to zoo.cfg", WhitelistKey, list, WhitelistKey, list)
}
