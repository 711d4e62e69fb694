package server_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"

	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server"
	"github.com/zkctl/zkctl/pkg/server/config"
)

func Example() {
	dir, err := os.MkdirTemp("", "zookeeper-")
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	cfg, _, err := config.Parse("zoo.cfg", strings.NewReader("admin.enableServer=false\ndataDir="+dir))
	if err != nil {
		log.Fatal(err)
	}
	s := server.New(cfg, server.Options{ClientAddr: "127.0.0.1:0"})
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error)
	go func() { ended <- s.Run(ctx) }()
	if err := s.WaitServing(ctx); err != nil {
		log.Fatal(err)
	}
	fmt.Println(fourletter.Client{}.Status(ctx, s.Addr().String()).Role)
	stop()
	fmt.Println(<-ended)
	// Output:
	// standalone
	// <nil>
}
