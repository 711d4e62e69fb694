package report

import (
	"errors"
	"io"

	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/auth"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

// answerAfterLogin answers the word auth: it performs a login, and answers the next word to that user.
func (w *words) answerAfterLogin(out io.Writer, r io.Reader) error {
	var ids []proto.ID
	sasl := w.s.Auth.SASL()
	word, more, err := fourletter.ServeLogin(flushing{out}, r, func(scheme string, data []byte) (token []byte, err error) {
		var added []proto.ID
		switch {
		case scheme == "digest":
			added, _, err = w.s.Auth.Login(scheme, data, auth.Peer{})
		case scheme != "sasl":
			err = errors.New("the schemes for words are sasl and digest")
		case sasl != nil: // otherwise the token is empty, as for clients
			token, added, err = sasl.Step(data)
		}
		ids = auth.Add(ids, added...)
		return token, err
	})
	if errors.Is(err, fourletter.ErrLoginRefused) {
		w.s.Pipeline.Stats().AuthFailed.Add(1)
		w.s.Log.Info("four-letter word not answered", "word", fourletter.Auth, "err", err)
	}
	if err != nil || word == fourletter.Auth || !w.known(word) {
		return err
	}
	v := w.s.viewer(ids)
	if write := w.longAnswerTo(v, word, more); write != nil {
		return write(out)
	}
	_, err = out.Write(w.answerTo(v, word, more))
	return err
}

// flushing sends what is written at once.
type flushing struct{ io.Writer }

func (f flushing) Write(p []byte) (int, error) {
	n, err := f.Writer.Write(p)
	if buffer, ok := f.Writer.(interface{ Flush() error }); ok && err == nil {
		err = buffer.Flush()
	}
	return n, err
}
