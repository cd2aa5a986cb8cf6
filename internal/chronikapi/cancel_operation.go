package chronikapi

// CancelOperationRequest asks the controller to end a running operation and to undo the moves that it has started.
type CancelOperationRequest struct {
	versioned
	OperationID int64
}

func (r *CancelOperationRequest) fields(w *wire) { w.i64(&r.OperationID) }

// CancelOperationResponse is the outcome of a CancelOperationRequest.
type CancelOperationResponse struct {
	versioned
	ErrorCode    int16
	ErrorMessage string
}

func (r *CancelOperationResponse) fields(w *wire) {
	w.i16(&r.ErrorCode)
	w.string(&r.ErrorMessage)
}
