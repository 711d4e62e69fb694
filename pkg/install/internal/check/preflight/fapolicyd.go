package preflight

// fapolicyd names what an administrator must do if zkctl cannot make fapolicyd trust a new program. It only warns, because
// only root can see whether that is done, or whether a rule allows the program anyway.
func (i *inspector) fapolicyd() {
	b := i.m.Executable(i.Opts)
	for _, dst := range i.m.ProgramPaths() {
		switch f := i.m.Fapolicyd(dst); {
		case !f.Runs || b == nil:
		case f.Listens:
			i.pass(i.m.Name, "zkctl can make fapolicyd trust %s", dst)
		case i.m.VersionOf(dst).Version != "" && i.m.Sum(dst) == b.SHA256:
			i.pass(i.m.Name, "fapolicyd lets %s run", dst)
		default:
			i.find(i.m.Name, Warn, i.m.TrustByHand(dst, b), "fapolicyd runs only programs that it trusts, and user %s cannot make it trust %s", i.m.Facts.User, dst)
		}
	}
}
