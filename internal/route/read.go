package route

import "context"

func (h watched) ReadFile(ctx context.Context, path string) ([]byte, error) {
	text, err := h.Host.ReadFile(ctx, path)
	return text, h.note(err)
}
