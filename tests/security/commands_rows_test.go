package security

import "github.com/chronik-io/chronik/internal/tools/cli"

// What a command may do for a user.
const (
	correct = 'C' // it has the exit code and the result that it has for a super user
	partial = 'P' // it says that it covers only a part; it may fail if what it looks for is not in that part
	denied  = 'D' // it has exit code 4, or the row's refusal
	notRun  = '-' // an earlier user has made the change
)

// commandRow is a command and its results. USER in args stands for the user, and HOME for a directory of the user.
type commandRow struct {
	want    string // a letter for each of companyUsers: none, app, ops and root
	args    string
	whole   string // a regular expression that a correct result matches
	part    string // one that a partial result of the user app matches
	refusal string // words with which the cluster may deny it with exit code 1
	code    int    // of a correct result
}

// commandRows run in this order, on the cluster that company.fill leaves. Those that only read come first.
var commandRows = []commandRow{
	// Without a cluster.
	{want: "CCCC", args: "version", whole: `chronikctl`},
	{want: "CCCC", args: "help topic", whole: `Commands:`},
	{want: "CCCC", args: "completion bash", whole: `__start_chronikctl`},
	{want: "CCCC", args: "cert create-ca --dir HOME/certs", whole: `ca\.crt`},
	{want: "CCCC", args: "cert create-node --id 1 --host localhost --dir HOME/certs", whole: `node1\.crt`},
	{want: "CCCC", args: "cert create-client anna --dir HOME/certs", whole: `anna\.crt`},
	{want: "CCCC", args: "cert revoke anna --dir HOME/certs", whole: `anna`},
	{want: "CCCC", args: "unsafe-recover --dir HOME/nothing --dry-run", whole: `nothing`, code: cli.ExitFailed},
	{want: "CCCC", args: "profile add dev", whole: `dev`},
	{want: "CCCC", args: "profile use dev", whole: `^$`},
	{want: "CCCC", args: "profile list", whole: `dev .*current +127\.0\.0\.1`},
	{want: "CCCC", args: "profile show dev", whole: `sasl\.username`},
	{want: "CCCC", args: "profile test dev", whole: `dev .* 3 `},
	{want: "CCCC", args: "profile remove dev", whole: `^$`},

	// The cluster. Node 2 has the only copy of hr-pay.
	{want: "DDPC", args: "status", whole: `HEALTHY`},
	{want: "DDPC", args: "cluster status", whole: `HEALTHY`},
	{want: "DDPC", args: "cluster status --can-stop 2", whole: `hr-pay`, code: cli.ExitNo},
	{want: "DDPC", args: "doctor", whole: `hr-pay`},
	{want: "DDCC", args: "cluster upgrade --plan", whole: `order: `},
	{want: "DDCC", args: "cluster add-node 4 --kafka NEW_KAFKA --wal NEW_WAL --raft NEW_RAFT --dry-run", whole: `Node 4 does not answer`, code: cli.ExitUnreachable},
	{want: "DDCC", args: "cluster drain 2 --dry-run", whole: `node 2`},
	{want: "DDCC", args: "cluster rebalance --dry-run", whole: `balance`},
	{want: "DDCC", args: "cluster remove-node 2 --dry-run", whole: `node 2`, code: cli.ExitFailed},
	{want: "DDCC", args: "cluster replace-disk 2 --dry-run --patience 1s", whole: `Node 2 is already a member`, code: cli.ExitFailed},
	{want: "DDCC", args: "operation list", whole: `operations`},
	{want: "DDCC", args: "operation show 99999", whole: `99999`, code: cli.ExitFailed},
	{want: "DDCC", args: "operation watch 99999", whole: `99999`, code: cli.ExitFailed},
	{want: "DDCC", args: "operation cancel 99999 --yes", whole: `99999`, code: cli.ExitFailed},

	// Mirrors, of which the cluster has none. As its own source, it cannot get one.
	{want: "DDDC", args: "mirror create --from OWN_KAFKA --dry-run", whole: `obstacle`, code: cli.ExitFailed},
	{want: "DDCC", args: "mirror status", whole: `no mirrors`},
	{want: "DDCC", args: "mirror verify", whole: `has no mirror`, code: cli.ExitFailed},
	{want: "DDCC", args: "mirror pause --all", whole: `has no mirror`, code: cli.ExitFailed},
	{want: "DDCC", args: "mirror resume --all", whole: `has no mirror`, code: cli.ExitFailed},
	{want: "DDCC", args: "mirror recopy app-orders --yes", whole: `not a topic of a mirror`, code: cli.ExitFailed},
	{want: "DDCC", args: "mirror promote --all", whole: `has no mirror`, code: cli.ExitFailed},
	{want: "DDCC", args: "mirror failover --all --yes", whole: `has no mirror`, code: cli.ExitFailed},
	{want: "DDCC", args: "mirror accept --yes", whole: `has no mirror`, code: cli.ExitFailed},
	{want: "DDCC", args: "mirror delete kafka1 --yes", whole: `does not exist`, code: cli.ExitFailed},

	// Backups, for which the cluster has no store.
	{want: "DDCC", args: "store claim --yes", whole: `no \[store\] section`, code: cli.ExitFailed},
	{want: "DDDC", args: "store forget --yes", whole: `has no store`},
	{want: "DDCC", args: "store status", whole: `has no store`, code: cli.ExitNo},
	{want: "DDCC", args: "backup now", whole: `has no store`, code: cli.ExitFailed},
	{want: "DDCC", args: "backup list", whole: `has no store`, code: cli.ExitFailed},
	{want: "DDCC", args: "backup keep", whole: `has no store`, code: cli.ExitFailed},
	{want: "DDCC", args: "backup delete 1 --yes", whole: `has no store`, code: cli.ExitFailed},
	{want: "DDCC", args: "backup verify", whole: `has no store`, code: cli.ExitFailed},
	{want: "DDDC", args: "backup restore --dry-run", whole: `has no store`, code: cli.ExitFailed},
	{want: "DDDC", args: "backup list --from /backups", whole: `no \[store\] section`, code: cli.ExitFailed},
	{want: "DDDC", args: "backup verify --from /backups", whole: `no \[store\] section`, code: cli.ExitFailed},

	// The metadata log.
	{want: "DDCC", args: "metadata tail -n 20", whole: `hr-pay`},
	{want: "DDCC", args: "metadata dump", whole: `hr-pay`},
	{want: "DDCC", args: "metadata diff 1", whole: `hr-pay`, code: cli.ExitNo},
	{want: "DDCC", args: "metadata show topic/hr-pay", whole: `7777777`},
	{want: "DDCC", args: "metadata history topic/hr-pay", whole: `8888888`},
	{want: "DDCC", args: "metadata verify", whole: `SOUND`},
	{want: "DDDC", args: "rollback --undo LAST --dry-run", whole: `segment\.bytes`},
	{want: "DDDC", args: "cluster rollback --undo LAST --dry-run", whole: `segment\.bytes`},

	// Topics and partitions.
	{want: "PPPC", args: "topic list", whole: `hr-pay`, part: `app-orders`},
	{want: "PPPC", args: "topic list --trash", whole: `hr-old`, part: `app-old`},
	{want: "DCDC", args: "topic describe app-orders", whole: `2 records`},
	{want: "DDDC", args: "topic describe hr-pay", whole: `3 records(?s:.*)retention\.ms`},
	{want: "DCDC", args: "topic offsets app-orders", whole: `app-orders +0 +0 +2 +2`},
	{want: "DDDC", args: "topic offsets app-orders hr-pay", whole: `hr-pay +0 +0 +3 +3`},
	{want: "DDPC", args: "partition list", whole: `hr-pay`},
	{want: "DDDC", args: "partition list app-orders", whole: `app-orders .* ok`},
	{want: "DDPC", args: "partition status", whole: `10 partitions`},
	{want: "PDPC", args: "partition verify", whole: `10 partitions`},
	{want: "PDPC", args: "partition move --from 2 --to 3 --dry-run", whole: `hr-pay`},
	{want: "PPPC", args: "partition elect --dry-run", whole: `every partition is led by its preferred replica`},
	{want: "DDDC", args: "partition discard-damage app-orders --dry-run", whole: `app-orders.*unchanged`},
	{want: "DCDC", args: "consume app-orders -o :end", whole: `^(correct horse\n){2}`},
	{want: "DDDC", args: "consume app-orders hr-pay -o :end", whole: `^(correct horse\n){5}`},

	// Settings.
	{want: "DCDC", args: "config get app-orders retention.ms", whole: `retention\.ms`},
	{want: "PPPC", args: "config get * retention.ms", whole: `hr-pay`, part: `app-orders`},
	{want: "DDCC", args: "config get node/1 num.partitions", whole: `num\.partitions`},
	{want: "DDDC", args: "config diff app-orders hr-pay", whole: `segment\.bytes`, code: cli.ExitNo},
	{want: "CCCC", args: "config explain retention.ms", whole: `retention\.ms`},

	// Files.
	{want: "DDPC", args: "export", whole: `hr-pay(?s:.*)User:app(?s:.*)hr-bot`},
	{want: "PPPC", args: "export --only topics", whole: `hr-pay`, part: `app-orders`},
	{want: "DCDC", args: "apply APP_FILE --dry-run", whole: `retention\.ms .*app-orders`, code: cli.ExitNo},

	// Groups. The lag of app-mixed is in hr-pay.
	{want: "PPDC", args: "group list", whole: `app-mixed +Empty +0 +2 +3 (?s:.*)hr-payroll`, part: `app-billing +Empty +0 +1 +2 (?s:.*)app-mixed +Empty +0 +1 +- `},
	{want: "-P-C", args: "group list app-mixed -o json", whole: `^[^\]]*"lag": 3,`, part: `^[^\]]*"lag": -1,(?s:.*)"lagError"`},
	{want: "DCDC", args: "group describe app-billing", whole: `lag 2 records`},
	{want: "DPDC", args: "group describe app-mixed", whole: `lag 3 records`, part: `lag unknown`},
	{want: "DDDC", args: "group describe hr-payroll", whole: `lag 3 records`},
	{want: "DCDC", args: "group watch app-done --exit-when-caught-up", whole: `app-orders +0 `},
	{want: "DDD-", args: "group watch app-mixed --exit-when-caught-up"},
	{want: "DDDC", args: "group seek app-mixed --to end --dry-run", whole: `hr-pay +0 +0 +3`},
	{want: "DDDC", args: "group seek app-copy --to-group app-mixed --dry-run", whole: `hr-pay`},
	{want: "DPDC", args: "group delete app-mixed --dry-run", whole: `offsets of 2 partitions`, part: `at least 1 partition`},
	{want: "DDDC", args: "group delete-offsets app-mixed hr-pay --dry-run", whole: `hr-pay-0`},

	// Transactions. That of hr-sink is in app-events, and is not hanging.
	{want: "PPPC", args: "txn list", whole: `hr-sink .*Ongoing`, part: `app-sink .*Ongoing`},
	{want: "PPPC", args: "txn list --hanging=0s", whole: `hr-sink .*Ongoing`, part: `(?m)^- .*Unknown`},
	{want: "DPDC", args: "txn describe app-sink", whole: `app-events-0 +0`, part: `app-events-0 +0`},
	{want: "DDDC", args: "txn describe hr-sink", whole: `app-events-0 +1`},
	{want: "PDPC", args: "txn abort --producer HR_PRODUCER --yes", whole: `the coordinator knows`, code: cli.ExitFailed},

	// Security.
	{want: "DDCC", args: "acl list", whole: `app +allow +all +topic/app-\*`},
	{want: "DDCC", args: "acl check app read hr-pay", whole: `app`, code: cli.ExitNo},
	{want: "DDCC", args: "acl check root read hr-pay", whole: `super`},
	{want: "DDCC", args: "user list", whole: `(?s)app.*none.*ops.*root`},
	{want: "DDPC", args: "client list", whole: `root +\S+ +127\.0\.0\.1`},
	{want: "DDCC", args: "quota list", whole: `hr-bot`},
	{want: "DDCC", args: "cluster security status", whole: `root`},

	// Changes.
	{want: "DCDC", args: "produce app-spare", whole: `^$`},
	{want: "DCCC", args: "topic create app-USER -p 1", whole: `created`},
	{want: "DCDC", args: "topic add-partitions app-spare -n 1 --yes", whole: `app-spare`},
	{want: "DCD-", args: "topic alter app-spare -p 5 --yes", whole: `5`},
	{want: "DCD-", args: "config set app-spare retention.ms=9d", whole: `9d`},
	{want: "DCD-", args: "config unset app-spare retention.ms --yes", whole: `retention\.ms`},
	{want: "PPPC", args: "config set * retention.ms=9d --dry-run", whole: `hr-pay`, part: `app-orders`},
	{want: "DCD-", args: "config set group/app-jobs share.delivery.count.limit=3", whole: `5 +3 .*changed`},
	{want: "DDDC", args: "config set group/hr-jobs share.record.lock.duration.ms=1m", whole: `60000`},
	{want: "DCDC", args: "config diff group/app-jobs group/app-other", whole: `limit +3 +5`, code: cli.ExitNo},
	{want: "DDDC", args: "config get group/*", whole: `app-jobs(?s:.*)hr-jobs`},
	{want: "DCD-", args: "config unset group/app-jobs share.delivery.count.limit", whole: `3 +5 .*changed`},
	{want: "DCD-", args: "topic trim app-spare --before 1 --yes", whole: `app-spare`},
	{want: "DCDC", args: "group seek app-mixed app-orders --to start --yes", whole: `app-orders .* set`},
	{want: "DCD-", args: "group delete-offsets app-spare app-spare --yes", whole: `app-spare-0 .*deleted`},
	{want: "DCD-", args: "group delete app-spare --yes", whole: `app-spare .*deleted`},
	{want: "DPD-", args: "txn commit app-sink --producer APP_PRODUCER --epoch 0 --yes", part: `committed`},
	{want: "DPD-", args: "txn abort app-stuck --yes", part: `aborted`},
	{want: "PPPC", args: "txn delete app-* --idle 1d --yes", whole: `0 +deleted`, part: `0 +deleted`},
	{want: "PPPC", args: "topic restore hr-old --yes", whole: `restored hr-old`},
	{want: "-P--", args: "topic restore app-old --yes", part: `restored app-old`},
	{want: "DCD-", args: "topic delete app-old --yes", whole: `deleted`},
	{want: "PPPC", args: "topic delete --trash --all --yes", whole: `hr-gone .*deleted permanently`, part: `app-old .*deleted permanently`},
	{want: "DDCC", args: "cluster cordon 3", whole: `3`},
	{want: "DDCC", args: "cluster uncordon 3", whole: `3`},
	{want: "DDCC", args: "quota set user/USER-bot producer_byte_rate=1MiB", whole: `-bot .*set`},
	{want: "DDCC", args: "quota unset user/USER-bot", whole: `-bot`},
	{want: "DDCC", args: "user create USER-bot --password-file -", whole: `-bot`},
	{want: "DDCC", args: "user passwd USER-bot --password-file -", whole: `-bot`},
	{want: "DDCC", args: "acl create USER-bot read app-orders", whole: `-bot`},
	{want: "DDCC", args: "acl delete USER-bot --yes", whole: `-bot`},
	{want: "DDCC", args: "cluster security add-superuser USER-bot", whole: `-bot`},
	{want: "DDCC", args: "cluster security remove-superuser USER-bot", whole: `root`},
	{want: "DDCC", args: "user delete USER-bot --yes", whole: `-bot`},
	{want: "DDDC", args: "cluster security enable", whole: `enabled`, refusal: "Only an authenticated super user"},
	{want: "DDCC", args: "cluster security disable --dry-run", whole: `nothing was changed`},

	// None of the denied changes has had an effect.
	{want: "---C", args: "txn list hr-*", whole: `hr-sink .*Ongoing`},
	{want: "---C", args: "group describe hr-payroll", whole: `lag 3 records`},
}
