//go:build deploy

package chart

// The fields of Kubernetes' objects that the tests read.

type metadata struct {
	Name, UID         string
	Labels            map[string]string
	DeletionTimestamp string
}

type podObject struct {
	Metadata metadata
	Spec     struct {
		Hostname                      string
		TerminationGracePeriodSeconds int
		SecurityContext               struct{ RunAsUser, RunAsGroup, FSGroup int }
		Containers                    []containerSpec
		Volumes                       []volumeSpec
	}
}

type containerSpec struct {
	Command, Args []string
	Env           []struct {
		Name, Value string
		ValueFrom   *struct{ FieldRef struct{ FieldPath string } }
	}
	Ports []struct {
		Name          string
		ContainerPort int
	}
	ReadinessProbe, LivenessProbe probeSpec
	VolumeMounts                  []struct{ Name, MountPath string }
}

type probeSpec struct {
	HTTPGet                                         struct{ Path, Port string }
	PeriodSeconds, TimeoutSeconds, FailureThreshold int
}

type volumeSpec struct {
	Name                  string
	PersistentVolumeClaim *struct{ ClaimName string }
	ConfigMap             *struct {
		Name        string
		DefaultMode uint32
	}
	Projected *struct {
		DefaultMode uint32
		Sources     []struct{ Secret secretSource }
	}
}

type secretSource struct {
	Name     string
	Optional bool
	Items    []struct{ Key, Path string }
}

type endpointSlice struct {
	Metadata  metadata
	Endpoints []struct {
		Addresses  []string
		Hostname   string
		Conditions struct{ Ready bool }
	}
}
