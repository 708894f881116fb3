package registry

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// A Template says what a dialect registers for a device that asks for it.
type Template struct {
	Name string `json:"name"`
	Meta
	Description string            `json:"description,omitempty"`
	Enabled     bool              `json:"enabled,omitempty"`
	Role        string            `json:"role,omitempty"` // is only shown again, which Terraform needs
	Versions    []TemplateVersion `json:"versions"`
	Current     int               `json:"current"`
	Last        int               `json:"last"`
}

// A TemplateVersion is one text of a template, in the language of the dialect.
type TemplateVersion struct {
	Number  int       `json:"number"`
	Created time.Time `json:"created"`
	Body    string    `json:"body"`
}

// Version returns the version with a number.
func (t *Template) Version(number int) (TemplateVersion, error) {
	if i := slices.IndexFunc(t.Versions, func(v TemplateVersion) bool { return v.Number == number }); i >= 0 {
		return t.Versions[i], nil
	}
	return TemplateVersion{}, errcode.Errorf(errcode.NotFound, "template %q has no such version", t.Name)
}

func prepareTemplate(_ context.Context, tx *document.Tx, _, t *Template) error {
	if t == nil {
		return nil
	}
	_, err := t.Version(t.Current)
	return cmp.Or(err, CheckName(templates, t.Name), CheckDescription(t.Description), CheckDescription(t.Role), t.Touch(tx))
}
