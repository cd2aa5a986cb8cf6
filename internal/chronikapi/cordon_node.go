package chronikapi

// CordonNodeRequest asks the controller to stop or resume placing new replicas on a node.
type CordonNodeRequest struct {
	versioned
	NodeID   int32
	Cordoned bool
}

func (r *CordonNodeRequest) fields(w *wire) {
	w.i32(&r.NodeID)
	w.bool(&r.Cordoned)
}

// CordonNodeResponse is the outcome of a CordonNodeRequest.
type CordonNodeResponse struct {
	versioned
	ErrorCode    int16
	ErrorMessage string
}

func (r *CordonNodeResponse) fields(w *wire) {
	w.i16(&r.ErrorCode)
	w.string(&r.ErrorMessage)
}
