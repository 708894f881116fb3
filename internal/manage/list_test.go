package manage

import (
	"strings"
	"testing"
)

func TestCSVHasNoFormulas(t *testing.T) {
	var out strings.Builder
	write, flush, text := printer{out: &out, format: formatCSV}.rowWriter()
	var cells []string
	for _, v := range []any{"=1+1", "+a", "-2", "@b", "\t=c", []string{"=d", "e"}, "f=g", "", -3, -0.5, size(-1)} {
		cells = append(cells, text(v))
	}
	if err := write(cells...); err != nil || flush() != nil {
		t.Fatal(err)
	}
	if want := "'=1+1,'+a,'-2,'@b,'\t=c,\"'=d,e\",f=g,,-3,-0.5,-1\n"; out.String() != want {
		t.Errorf("row is %q, want %q", out.String(), want)
	}
}
