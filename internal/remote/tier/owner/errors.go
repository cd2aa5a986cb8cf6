package owner

import "errors"

// Why a node cannot confirm that its cluster owns the prefix; match with errors.Is. Any other error is the store's.
var (
	// ErrNotCreated is returned until the metadata says that the object was created.
	ErrNotCreated = errors.New("the cluster has not set up its store yet")
	// ErrBehind is returned if the object names an entry that this node has not applied. Only the controller can tell that from ErrForeign.
	ErrBehind = errors.New("the object owner names a later entry of the metadata log than this node has")
	// ErrForgotten is returned if the object names an entry before the start of the metadata log.
	ErrForgotten = errors.New("the object owner names an entry that the metadata log no longer keeps")
	// ErrForeign is returned if another copy of the cluster has written the object.
	ErrForeign = errors.New("another copy of this cluster owns the store")
	// ErrEarlier is returned if the cluster has claimed another store at this URL since, such as an empty mount point. The heads describe that one.
	ErrEarlier = errors.New("the object owner is older than the cluster's last claim")
	// ErrMissing is returned if the object does not exist.
	ErrMissing = errors.New("the object owner is missing: the directory is not mounted, or the store was emptied")
	// ErrDamaged is returned if the object cannot be decoded.
	ErrDamaged = errors.New("the object owner is damaged")
	// ErrVersion is returned if the object has a later format.
	ErrVersion = errors.New("the object owner was written by a later release")
	// ErrOtherURL is returned if this node's store.url is not the one in the metadata.
	ErrOtherURL = errors.New("store.url is not the cluster's store")
	// ErrUsed is returned, with its cause, if a cluster that has never had a store finds objects under its id. It is probably a new cluster
	// with the id of a lost one, whose backups would expire after a claim.
	ErrUsed = errors.New("another cluster with this id has used the store; give this one another store.url, and to restore the other's backups, " +
		"pass the present one to --from")
	// ErrGivenUp is returned if a cluster without a store finds its own objects.
	ErrGivenUp = errors.New("the cluster has given up this store; to take it back with its backups: chronikctl store claim --dry-run")
	// ErrClaiming is returned while a claim runs, and after one that was interrupted.
	ErrClaiming = errors.New("a claim of the store has not finished")
)

// NeedsClaim reports whether err is one for which a claim is the remedy.
func NeedsClaim(err error) bool {
	if errors.Is(err, ErrUsed) {
		return false
	}
	for _, e := range []error{ErrForgotten, ErrForeign, ErrEarlier, ErrMissing, ErrDamaged, ErrOtherURL, ErrClaiming, ErrGivenUp} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}
