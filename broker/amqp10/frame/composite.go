package frame

// composite writes the list of a composite type, field after field. Nulls at the end are left out. 1 §1.4
type composite struct {
	dst   []byte
	at    int // where the list begins
	count int // fields so far
	kept  int // fields up to the last that is not null
	end   int // and where that ends
}

func begin(dst []byte, d Descriptor) composite {
	dst, at := beginCompound(AppendDescriptor(dst, d))
	return composite{dst: dst, at: at, end: len(dst)}
}

func (w *composite) done() []byte { return endCompound(w.dst[:w.end], w.at, encList8, w.kept) }

// has reports whether the next field is present, and writes null if it is not.
func (w *composite) has(present bool) bool {
	if !present {
		w.dst = append(w.dst, encNull)
		w.count++
	}
	return present
}

// field takes dst with one more field written to it.
func (w *composite) field(dst []byte) {
	w.dst = dst
	w.count++
	w.kept, w.end = w.count, len(dst)
}

func (w *composite) flag(v bool) {
	if w.has(v) {
		w.field(append(w.dst, encTrue))
	}
}

func (w *composite) ubyte(v, otherwise uint8) {
	if w.has(v != otherwise) {
		w.field(AppendUbyte(w.dst, v))
	}
}

func (w *composite) ushort(v, otherwise uint16) {
	if w.has(v != otherwise) {
		w.field(AppendUshort(w.dst, v))
	}
}

func (w *composite) optUshort(v Optional[uint16]) {
	if w.has(v.Present) {
		w.field(AppendUshort(w.dst, v.Value))
	}
}

func (w *composite) mustUint(v uint32) { w.field(AppendUint(w.dst, v)) }

func (w *composite) uint(v, otherwise uint32) {
	if w.has(v != otherwise) {
		w.mustUint(v)
	}
}

func (w *composite) optUint(v Optional[uint32]) {
	if w.has(v.Present) {
		w.mustUint(v.Value)
	}
}

func (w *composite) ulong(v, otherwise uint64) {
	if w.has(v != otherwise) {
		w.field(AppendUlong(w.dst, v))
	}
}

func (w *composite) optTimestamp(v Optional[int64]) {
	if w.has(v.Present) {
		w.field(AppendTimestamp(w.dst, v.Value))
	}
}

func (w *composite) binary(v []byte) {
	if w.has(v != nil) {
		w.field(AppendBinary(w.dst, v))
	}
}

func (w *composite) str(v []byte) {
	if w.has(v != nil) {
		w.field(AppendString(w.dst, v))
	}
}

func (w *composite) symbol(v []byte) {
	if w.has(v != nil) {
		w.field(AppendSymbol(w.dst, v))
	}
}

func (w *composite) text(v string) {
	if w.has(v != "") {
		w.field(AppendString(w.dst, v))
	}
}

func (w *composite) mustSymbol(v string) { w.field(AppendSymbol(w.dst, v)) }

func (w *composite) textSymbol(v, otherwise string) {
	if w.has(v != otherwise) {
		w.mustSymbol(v)
	}
}

func (w *composite) symbols(all []string) {
	if len(all) == 1 {
		w.mustSymbol(all[0])
	} else if w.has(len(all) > 0) {
		w.field(AppendSymbols(w.dst, all))
	}
}

func (w *composite) any(v Value) {
	if w.has(!v.IsNull()) {
		w.field(v.Append(w.dst))
	}
}

func (w *composite) mapping(m Map) {
	if w.has(m != nil) {
		w.field(AppendMap(w.dst, m))
	}
}

func (w *composite) state(s State) {
	if w.has(s.Code != 0) {
		w.field(s.Append(w.dst))
	}
}

func (w *composite) error(e *Error) {
	if w.has(e != nil) {
		w.field(e.append(w.dst))
	}
}
