package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/server/servertest"
)

func Example() {
	e := servertest.New(nil, 1)
	defer e.Close()
	ctx := context.Background()
	c, err := client.Open(ctx, client.Config{Servers: e.Addrs()})
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	if _, err := c.Create(ctx, "/greeting", []byte("hello")); err != nil {
		log.Fatal(err)
	}
	data, stat, err := c.Get(ctx, "/greeting")
	fmt.Println(string(data), stat.Version, err)
	// Output: hello 0 <nil>
}

// A program reads its configuration, and again after each change.
func ExampleClient_GetW() {
	ctx := context.Background()
	c, err := client.Open(ctx, client.Config{Servers: []string{"zk1", "zk2", "zk3"}})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	for {
		data, _, watch, err := c.GetW(ctx, "/app/config")
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("use %s\n", data)
		if _, ok := <-watch.Events(); !ok {
			log.Fatal(watch.Err())
		}
	}
}

// A counter is increased only if nobody else has changed it since it was read.
func ExampleClient_Set() {
	increase := func(ctx context.Context, c *client.Client, path string) error {
		for {
			data, stat, err := c.Get(ctx, path)
			if err != nil {
				return err
			}
			var n int
			if _, err := fmt.Sscan(string(data), &n); err != nil {
				return err
			}
			_, err = c.Set(ctx, path, fmt.Append(nil, n+1), stat.Version)
			if !errors.Is(err, client.ErrBadVersion) {
				return err // nil, or for example ErrMaybeWritten
			}
		}
	}
	_ = increase
}
