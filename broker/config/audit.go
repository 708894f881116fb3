package config

import "slices"

// Audit configures the audit log. No key is live, so that no request to the admin API can turn the log off or redirect it.
type Audit struct {
	// Directory gets the audit log, in a file of JSON lines for each category.
	Directory string `json:"directory,omitempty" hash:"set"`
	// Stdout writes the audit log to standard output instead.
	Stdout bool `json:"stdout,omitempty" hash:"set"`
	// Categories are the records that are written: logins, refusals, changes and topology. An empty list means all.
	Categories []string `json:"categories,omitempty" hash:"set"`
	// FileBytes is the size at which a file is rotated. 0 is the default of 32 MiB.
	FileBytes int64 `json:"fileBytes,omitempty" hash:"set"`
	// OldFiles is how many rotated files of each category are kept. 0 is the default of 4.
	OldFiles int `json:"oldFiles,omitempty" hash:"set"`
	// UnknownNames records the user name of a refused login also if it is no internal user. Such a name may be a misplaced password.
	UnknownNames bool `json:"unknownNames,omitempty" hash:"set"`
}

// The categories of the audit log.
const (
	AuditLogins   = "logins"
	AuditRefusals = "refusals"
	AuditChanges  = "changes"
	AuditTopology = "topology"
)

// Enabled reports whether there is an audit log.
func (a Audit) Enabled() bool { return a.Directory != "" || a.Stdout }

// Has reports whether the records of a category are written.
func (a Audit) Has(category string) bool {
	return a.Enabled() && (len(a.Categories) == 0 || slices.Contains(a.Categories, category))
}

func (a Audit) validate(errs *problems) {
	errs.addIf(a.Directory != "" && a.Stdout, "audit: set directory or stdout, not both")
	errs.addIf(a.Directory == "" && (a.FileBytes != 0 || a.OldFiles != 0), "audit: fileBytes and oldFiles need audit.directory")
	errs.addIf(len(a.Categories) > 0 && !a.Enabled(), "audit.categories: needs audit.directory or audit.stdout")
	errs.addIf(a.UnknownNames && !a.Has(AuditRefusals), "audit.unknownNames: needs an audit log with the category refusals")
	for _, c := range a.Categories {
		errs.oneOf("audit.categories", c, AuditLogins, AuditRefusals, AuditChanges, AuditTopology)
	}
	if a.FileBytes != 0 {
		within(errs, "audit.fileBytes", a.FileBytes, 64<<10, 1<<40)
	}
	within(errs, "audit.oldFiles", a.OldFiles, 0, 1000)
}
