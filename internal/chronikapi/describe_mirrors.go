package chronikapi

// DescribeMirrorsRequest asks the controller for the state of the mirrors. The answer never waits for a source.
type DescribeMirrorsRequest struct {
	versioned
	// Mirror is empty for all mirrors.
	Mirror string
	// Topics is empty for all topics.
	Topics []string
	// Partitions asks for every partition. Otherwise only halted ones are listed.
	Partitions bool
	// Groups asks for every group. Otherwise only those are listed whose offsets are not overwritten (X10).
	Groups bool
}

func (r *DescribeMirrorsRequest) fields(w *wire) {
	w.string(&r.Mirror)
	list(w, &r.Topics, (*wire).string)
	w.bool(&r.Partitions)
	w.bool(&r.Groups)
}

// DescribeMirrorsResponse lists the mirrors in order of their names.
type DescribeMirrorsResponse struct {
	versioned
	ErrorCode    int16
	ErrorMessage string
	Mirrors      []MirrorStatus
}

func (r *DescribeMirrorsResponse) fields(w *wire) {
	w.i16(&r.ErrorCode)
	w.string(&r.ErrorMessage)
	list(w, &r.Mirrors, mirrorStatusFields)
}
