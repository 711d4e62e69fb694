package client

import "testing"

// A program that has got the event of a one-time watch relies on Ended to find what it must read again.
func TestOneTimeWatchEndsWithItsEvent(t *testing.T) {
	for kind := range watchKinds {
		w := newWatch(nil, "/a", kind)
		w.push(Event{Type: EventDeleted, Path: "/a"})
		e := <-w.Events()
		if once := kind < watchPersistent; e.Path != "/a" || w.Ended() != once {
			t.Errorf("kind %d: event %v, ended %t", kind, e, w.Ended())
		}
	}
}
