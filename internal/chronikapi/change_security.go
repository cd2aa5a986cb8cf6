package chronikapi

// ChangeSecurityRequest asks the controller to change the authorization mode and the super users.
type ChangeSecurityRequest struct {
	versioned
	// Mode is enabled, audit (denials are only logged), disabled, or "" to keep it.
	Mode string
	// Add and Remove are principals, such as User:anna.
	Add, Remove []string
}

func (r *ChangeSecurityRequest) fields(w *wire) {
	w.string(&r.Mode)
	list(w, &r.Add, (*wire).string)
	list(w, &r.Remove, (*wire).string)
}

// ChangeSecurityResponse is the outcome of a ChangeSecurityRequest.
type ChangeSecurityResponse struct {
	versioned
	ErrorCode    int16
	ErrorMessage string
}

func (r *ChangeSecurityResponse) fields(w *wire) {
	w.i16(&r.ErrorCode)
	w.string(&r.ErrorMessage)
}
