package inventory

// SetHostRole is like [RemoveHost], but it changes the role of a host.
func SetHostRole(src Source, name string, to Role) ([]byte, error) {
	e, err := newEditor(src, name)
	if err != nil {
		return nil, err
	}
	return e.set("role", string(to))
}
