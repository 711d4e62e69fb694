package doctor

import fourletter "github.com/zkctl/zkctl/pkg/four-letter"

// diskSpace: a server whose host was not read reports that a disk has little space left.
func diskSpace(f Facts, s Server) (out []Finding) {
	if s.Host != nil && s.Host.Err == nil {
		return nil // diskFilling knows more
	}
	for i, d := range []struct {
		dir   string
		space *fourletter.Space
	}{{"dataDir", s.Status.DataDir}, {"dataLogDir", s.Status.DataLogDir}} {
		if d.space == nil || i == 1 && same(s.Status.DataDir, d.space) {
			continue
		}
		disk := Disk{Mount: "the file system of " + d.dir, Free: d.space.Free, Size: d.space.Total, Inodes: -1}
		what := disk.filling(0)
		if what == "" {
			continue
		}
		found := Finding{Code: DiskFilling, On: s.Name, What: what, Advice: "delete old snapshots and logs, or use a larger disk", Commands: commands(f.doctor(s), f.purge(s))}
		if disk.full() {
			found.fullOf(disk)
		}
		out = append(out, found)
	}
	return out
}

// same reports whether two directories are probably in the same file system, whose space was read at different moments.
func same(a, b *fourletter.Space) bool {
	return a != nil && a.Total == b.Total && max(a.Free-b.Free, b.Free-a.Free)*100 < a.Total
}
