package deviceapi

import "strings"

// A Pattern is a method and a path, such as "GET feeds/*/data", in which * stands for any one segment. A dialect's routes embed it.
type Pattern string

type route interface {
	match(method string, path []string) (args []string, ok bool)
	below(folder string) string
}

// Find returns the first route that fits a request, and the segments of the path that stand for its asterisks; nil if there is none.
func Find[R route](routes []R, method string, path []string) (_ *R, args []string) {
	for i := range routes {
		if args, ok := routes[i].match(method, path); ok {
			return &routes[i], args
		}
	}
	return nil, nil
}

func (p Pattern) match(method string, path []string) (args []string, ok bool) {
	wantedMethod, wantedPath, _ := strings.Cut(string(p), " ")
	if method != wantedMethod || len(path) != strings.Count(wantedPath, "/")+1 {
		return nil, false
	}
	for i, wanted := range strings.Split(wantedPath, "/") {
		if wanted == "*" {
			args = append(args, path[i])
		} else if wanted != path[i] {
			return nil, false
		}
	}
	return args, true
}

// List returns the patterns of routes with their paths below a folder.
func List[R route](routes []R, folder string) (all []string) {
	for _, r := range routes {
		all = append(all, r.below(folder))
	}
	return all
}

func (p Pattern) below(folder string) string {
	return strings.Replace(string(p), " ", " "+folder+"/", 1)
}
