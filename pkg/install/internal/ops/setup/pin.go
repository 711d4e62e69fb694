package setup

import (
	"cmp"
	"fmt"

	"github.com/zkctl/zkctl/pkg/install/internal/ops"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// plannedSum returns the SHA-256 of the program that is at dst after an installation. Any build of the pinned version stays.
func plannedSum(p *ops.Planner, dst string) string {
	if pin := p.Machine.Servers[0].Version; pin != "" && p.Machine.VersionOf(dst).Is(pin) {
		return p.Machine.Sum(dst)
	}
	return p.Machine.Executable(p.Opts).SHA256
}

// checkPin fails if the inventory lacks the pin that the hosts have recorded, or if dst would not be the pinned version.
func checkPin(p *ops.Planner, dst string) {
	pin, next := p.Machine.Servers[0].Version, p.Machine.Executable(p.Opts)
	if err := p.Gate.CheckPin(); err != nil {
		p.Fail(err)
	} else if pin != "" && !next.Program.Is(pin) && !p.Machine.VersionOf(dst).Is(pin) {
		p.Fail(&problem.Problem{Op: "check the version on", On: p.Machine.Name,
			Err: fmt.Errorf("the inventory pins version %s, but the host has %s at %s, and %s is zkctl %s",
				pin, cmp.Or(p.Machine.VersionOf(dst).Version, "no program"), dst, next.Path, next.Program),
			Do: "use zkctl " + pin + ", or name its file with --binary; to change the version, or after an interruption, run zkctl upgrade or zkctl rollback"})
	}
}
