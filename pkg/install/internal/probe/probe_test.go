package probe

import (
	"errors"
	"sync"
	"testing"

	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// The server answers no word before it has all three.
func TestWordsDoNotWaitForEachOther(t *testing.T) {
	var arrived sync.WaitGroup
	arrived.Add(3)
	status := statusFrom("zk1:2181", func(string) ([]byte, error) {
		arrived.Done()
		arrived.Wait()
		return []byte(fourletter.NotServingAnswer), nil
	})
	if status.State != fourletter.NotServing || !errors.Is(status.EnviErr, fourletter.ErrNotServing) {
		t.Errorf("%v: %v, %v", status.State, status.Err, status.EnviErr)
	}
}
