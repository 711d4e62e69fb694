package fourletter

import (
	"encoding/json"
	"strconv"
	"strings"
)

// A Counter is a znode that has used at least half of the numbers for its sequential children. The servers of zkctl name
// the highest ones in envi.
type Counter struct {
	Path    string `json:"path"`    // "" if the caller may not read the znode
	Next    int32  `json:"next"`    // the number of the next child; negative after an overflow
	Created int64  `json:"created"` // when the znode was created, in ms since the Unix epoch
}

// counterKey begins the keys in envi. The value is a JSON object.
const counterKey = "zkctl.counter."

// Pair returns the counter as the key with this index, and its value, for the word envi.
func (c Counter) Pair(index int) (key, value string) {
	text, _ := json.Marshal(c) // strings and numbers always have a JSON form
	return counterKey + strconv.Itoa(index), string(text)
}

// parseCounter parses a pair of the word envi; ok is false if it is not a counter.
func parseCounter(key, value string) (c Counter, ok bool) {
	ok = strings.HasPrefix(key, counterKey) && json.Unmarshal([]byte(value), &c) == nil
	return c, ok
}
