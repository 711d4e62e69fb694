package trial

import (
	"fmt"
	"testing"
	"time"
)

func TestAsked(t *testing.T) {
	now := time.Now().Unix()
	for value, want := range map[string]bool{"": false, "1": true, "yes": true, "until-": true, fmt.Sprint(Until, now+600): true, fmt.Sprint(Until, now-1): false} {
		if Asked(value) != want {
			t.Errorf("%q: want %v", value, want)
		}
	}
}
