#include "tools/health/health_cause_int.h"

#include <stdarg.h>
#include <stdio.h>

static const char raise_limits[] =
	"raise that daemon's limits on memory, threads and open files; it continues by itself";
static const char restart_holder[] =
	"restart the program that has this file open; 'fuser FILE' names it";
static const char renew_certificate[] =
	"renew it with 'veristore-admin cert ID' in the directory that holds ca.key, and copy "
	"node-ID.identity or node-ID.crt to that node; no restart is needed";
static const char renew_authority[] =
	"renew it with 'veristore-admin cert --renew-ca' in the directory that holds ca.key, and "
	"copy the identity files or ca.crt to every machine; no restart is needed; for an "
	"intermediate CA, get a new ca.crt from its issuer and run 'cert' for all machines";

static const struct {
	const char *name;
	enum health_state state;
	const char *advice;
} causes[] = {
	[NO_MEMBER] = {"no-member", HEALTH_UNAVAILABLE,
		       "check the network and this client's certificate, and run 'veristore-admin "
		       "health' on the members; the mount resumes by itself, but a revoked client "
		       "needs 'cert --new-key'"},
	[OTHER_CLUSTER] = {"no-member", HEALTH_UNAVAILABLE,
			   "stop the programs that use this mount, unmount it and mount again; "
			   "what they have not "
			   "saved is lost, unless the original cluster returns"},
	[CLIENT_CERTIFICATE] =
		{"client-certificate", HEALTH_DEGRADED,
		 "renew it with 'veristore-admin cert --client NAME' in the directory that holds "
		 "ca.key, and copy its identity file, or it and ca.crt, to the client; no new "
		 "mount is needed"},
	[CLIENT_TLS_REFUSED] = {"tls-refused", HEALTH_DEGRADED,
				"give both the same CAs, and that node its own certificate"},
	[CLIENT_CUT_OFF] = {"node-unreachable", HEALTH_DEGRADED,
			    "check that node's host name and the firewall; this client could not "
			    "move to it if its own member stopped"},
	[LOCK_LOST] = {"lock-lost", HEALTH_READ_ONLY, restart_holder},
	[FILE_LOCK_LOST] = {"lock-lost", HEALTH_DEGRADED, restart_holder},
	[QUEUE_LOST] = {"changes-lost", HEALTH_READ_ONLY,
			"another mount has changed the same files while this one was away, or the "
			"disks filled up; restart the programs that have new files open here, and "
			"with durability=fsync mount again"},
	[ROOT_REMOVED] = {"directory-removed", HEALTH_UNAVAILABLE,
			  "unmount, and mount a directory that exists"},
	[ROOT_REPLACED] =
		{"directory-replaced", HEALTH_UNAVAILABLE,
		 "stop the programs that use this mount, copy what they have written since "
		 "the restore, and mount again"},
	[CERT_READ_ONLY] = {"mounted-read-only", HEALTH_READ_ONLY,
			    "to write, give it a certificate made without --read-only"},
	[DEVICE_FAILED] = {"device-failed", HEALTH_UNAVAILABLE,
			   "check the disk and the kernel log, then mount again"},
	[STARTING] = {"starting", HEALTH_UNAVAILABLE,
		      "wait; if this lasts, read the daemon's log and check that a majority of the "
		      "nodes is running"},
	[AWAITS_KEYS] = {"starting", HEALTH_UNAVAILABLE,
			 "correct that file; the mount then goes on by itself"},
	[NOT_MEMBER] =
		{"not-member", HEALTH_UNAVAILABLE,
		 "if it was removed, stop it, and keep its data directory until a scrub of the "
		 "cluster is clean; to add it again, start it with an empty data "
		 "directory, a new id and join="},
	[WRITES_LOST] =
		{"writes-lost", HEALTH_DEGRADED,
		 "a data directory was put back while that node was down; check the files that "
		 "were written before it went down, and then run 'veristore-admin confirm-loss'"},
	[TAKEN_OVER] = {"taken-over", HEALTH_DEGRADED,
			"stop one of the two clusters, and copy what was written there; if this "
			"one is to stay, run 'veristore-admin member remove ID' for that node"},
	[CERT_EXPIRED] = {"certificate-expired", HEALTH_DEGRADED, renew_certificate},
	[CA_EXPIRED] = {"ca-expired", HEALTH_DEGRADED, renew_authority},
	[CERT_REVOKED] = {"certificate-revoked", HEALTH_DEGRADED,
			  "if that machine can be trusted, run 'veristore-admin cert --new-key ID' "
			  "in the directory that holds ca.key and copy both files to it; otherwise "
			  "run 'veristore-admin member remove ID'"},
	[TLS_REFUSED] = {"tls-refused", HEALTH_DEGRADED,
			 "give both nodes the tls- options, the same ca.crt, and their own valid "
			 "certificates from that same authority ('veristore-admin cert ID' in the "
			 "directory that holds its ca.key)"},
	[NO_MAJORITY_IN_TLS] =
		{"no-majority", HEALTH_UNAVAILABLE,
		 "correct the certificates first: the nodes that refuse them are running"},
	[NO_MAJORITY] =
		{"no-majority", HEALTH_UNAVAILABLE,
		 "start the missing nodes or repair the network; only if they are lost for good "
		 "or exit because their stores are damaged, stop a surviving node and run "
		 "'veristore-admin force-new-cluster DATA_DIR'"},
	[OTHER_HISTORY] = {"other-history", HEALTH_DEGRADED,
			   "data directories were put back; stop the nodes of the history that you "
			   "give up, remove them, and join them anew with empty directories"},
	[UNCONFIRMED_COPY] = {"unconfirmed-copy", HEALTH_UNAVAILABLE,
			      "start all voting nodes; or, if the copy is known to be current, "
			      "stop that node and run 'veristore-admin confirm-move DATA_DIR'"},
	[LOG_DAMAGED] = {"log-damaged", HEALTH_UNAVAILABLE,
			 "start all voting nodes, so that the entries can be fetched; if all are "
			 "running and this lasts, no good copy is left: stop the nodes, salvage "
			 "one with 'veristore-admin repair', and start a new cluster from it"},
	[NO_LEADER] = {"no-leader", HEALTH_UNAVAILABLE,
		       "an election takes a few seconds; if this lasts, start any missing nodes "
		       "and check the network and the disks; a new cluster may need all its nodes"},
	[SPACE_LOW] =
		{"space-low", HEALTH_DEGRADED,
		 "delete files, snapshots or entries of .recovered, or enlarge the disk that "
		 "holds the data directory; in a cluster, 'veristore-admin member list' shows "
		 "the fullest"},
	[NO_SPACE] = {"no-space", HEALTH_READ_ONLY,
		      "delete files or snapshots, or free space on the disk that holds the data "
		      "directory; if a member is down, start it first"},
	[NO_SPACE_TO_DELETE] = {"no-space", HEALTH_READ_ONLY,
				"free space on the disk that holds the data directory, or enlarge "
				"it; the daemon continues by itself"},
	[REBUILD_HELD] = {"rebuild-held", HEALTH_DEGRADED,
			  "mount that node without ro: it then discards its store and rebuilds it, "
			  "once another node has verified its copy"},
	[DIVERGED] =
		{"node-diverged", HEALTH_DEGRADED,
		 "start all nodes, so that a majority can rebuild the wrong one; if this lasts "
		 "with all of them running, stop them, run 'veristore-admin force-new-cluster "
		 "DATA_DIR' on one whose files are right, and join the others with empty "
		 "directories"},
	[CALL_STUCK] = {"call-stuck", HEALTH_DEGRADED,
			"check the disk, the kernel log and the daemon's log; if the call never "
			"returns, kill the daemon and start it again"},
	[DISK_HUNG] = {"disk-hung", HEALTH_DEGRADED,
		       "check the disk and the kernel log of that node; its daemon exits if a "
		       "write takes 20 s, so start it again once the disk works"},
	[DISK_SLOW] = {"disk-slow", HEALTH_DEGRADED,
		       "check the disk of that node, its kernel log and what else uses that disk; "
		       "the other nodes go on at their own pace"},
	[DISK_FULL] =
		{"disk-full", HEALTH_DEGRADED,
		 "free space on the disk that holds that node's data directory, or enlarge it"},
	[STARVED] = {"out-of-resources", HEALTH_DEGRADED, raise_limits},
	[STORE_WAITS] = {"out-of-resources", HEALTH_UNAVAILABLE, raise_limits},
	[UNREACHABLE] = {"node-unreachable", HEALTH_DEGRADED,
			 "start that node, or check its log and the network; if it is lost for "
			 "good, join a new node and run 'veristore-admin member remove ID'"},
	[MISSING] = {"node-unreachable", HEALTH_DEGRADED,
		     "start that node, or check its log and the network"},
	[RECOVERING] = {"node-recovering", HEALTH_DEGRADED,
			"keep the other nodes running until it has caught up"},
	[ISOLATED] = {"node-isolated", HEALTH_DEGRADED,
		      "check the network and the firewall between that node and the leader"},
	[LOSSY] = {"link-lossy", HEALTH_DEGRADED,
		   "check the MTU and the packet loss between that node and the others, in both "
		   "directions, for example with 'ping -M do -s 1472'; also check that it was "
		   "started with their right addresses"},
	[BEHIND] = {"node-behind", HEALTH_DEGRADED,
		    "wait if it is catching up or receiving a snapshot; otherwise check its disk "
		    "and its log, and restart it"},
	[STANDBY_UNREACHABLE] = {"standby-unreachable", HEALTH_DEGRADED,
				 "writes go on, but have no copy at the second site; start the "
				 "standby or repair its link, "
				 "or remove it with 'veristore-admin member remove'"},
	[STANDBY_BEHIND] = {"standby-behind", HEALTH_DEGRADED,
			    "wait if its lag in 'veristore-admin member list' falls; otherwise its "
			    "link or its disk "
			    "is too slow for the rate of writes"},
	[REPLICA_DAMAGE] = {"replica-damaged", HEALTH_DEGRADED,
			    "keep all nodes running and run 'veristore-admin scrub': the node "
			    "repairs or rebuilds itself from intact peers; then check its disk"},
	[REBUILD_WAITS] =
		{"rebuild-waiting", HEALTH_DEGRADED,
		 "keep all nodes running and use another node's mount; if this lasts, run "
		 "'veristore-admin scrub' on the other nodes and restore or remove the "
		 "files that it names"},
	[METADATA_DAMAGE] =
		{"metadata-damaged", HEALTH_DEGRADED,
		 "run 'veristore-admin gc' on each node, then scrub; if damage remains, "
		 "stop all nodes, salvage each with 'veristore-admin repair', mount the "
		 "results, copy into one of them what it lacks from the others, and "
		 "start a new cluster from it"},
	[DAMAGE] = {"data-damaged", HEALTH_DEGRADED,
		    "check the disk; restore the files that 'veristore-admin scrub' names from a "
		    "backup and delete the snapshots that it names, wait half a minute, then run "
		    "'veristore-admin gc' and scrub again; if damage remains, unmount and use "
		    "'veristore-admin repair'"},
	[IO_ERRORS] = {"io-errors", HEALTH_DEGRADED,
		       "check the daemon's log, the disk and free memory, then repeat the write"},
	[TIER_UNAVAILABLE] = {"tier-unavailable", HEALTH_DEGRADED,
			      "check the object store, the network and this node's credentials; "
			      "local data can be used until the disk is full"},
	[TIER_UNPROVEN] = {"tier-unavailable", HEALTH_DEGRADED,
			   "wait; if this lasts, check the object store and the network"},
	[TIER_FULL] = {"tier-unavailable", HEALTH_DEGRADED,
		       "raise the bucket's quota, or remove files and run 'veristore-admin tier "
		       "drop-backups'; local data can be used until the disk is full"},
	[TIER_DAMAGED] =
		{"tier-damaged", HEALTH_DEGRADED,
		 "run 'veristore-admin scrub', which repairs packs from local copies and "
		 "names the files to restore from a backup; old versions do not expire meanwhile"},
	[TIER_EXPIRES] = {"tier-expires", HEALTH_DEGRADED,
			  "remove the rule that expires current objects; this is checked once a "
			  "minute"},
	[TIER_CERTIFICATE] =
		{"tier-certificate", HEALTH_DEGRADED,
		 "renew it on that server, and replace an old CA in AWS_CA_BUNDLE; this is "
		 "checked once a minute"},
	[TIER_SHARED] = {"tier-shared", HEALTH_DEGRADED,
			 "detach or discard all copies but one, then run 'veristore-admin tier "
			 "take-over' on that one"},
	[TIER_SHARED_READ_ONLY] =
		{"tier-shared", HEALTH_DEGRADED,
		 "the other store may delete packs that this one needs, so copy out what you need "
		 "and rely on its health; if it is gone, mount without ro and run 'veristore-admin "
		 "tier take-over'"},
	[TIER_KEYS_DIFFER] = {"tier-keys-differ", HEALTH_DEGRADED,
			      "copy one key file to every node, and restart them one at a time"},
	[RESTART_WOULD_FAIL] = {"restart-would-fail", HEALTH_DEGRADED,
				"keep the daemon running and correct that; if a key or a file of "
				"the store is lost, run 'veristore-admin backup' now"},
	[TIER_BACKUP_OVERDUE] = {"tier-backup-overdue", HEALTH_DEGRADED,
				 "run 'veristore-admin tier backup', which makes one or names the "
				 "cause"},
	[TIER_BACKUP_READ_ONLY] = {"tier-backup-overdue", HEALTH_DEGRADED,
				   "mount the store without ro, and run 'veristore-admin tier "
				   "backup'; tier-backup=0 accepts an old one"},
	[TIER_BACKUP_DETACHED] = {"tier-backup-overdue", HEALTH_DEGRADED,
				  "run 'veristore-admin tier drop-backups' on a mount without ro"},
	[BACKUP_FAILING] =
		{"backup-failing", HEALTH_DEGRADED,
		 "correct that on the leader, and run 'veristore-admin backup schedule --now'"},
	[BACKUP_OVERDUE] = {"backup-overdue", HEALTH_DEGRADED,
			    "run 'veristore-admin backup schedule --now' on a mount without ro, "
			    "which makes one or names the cause"},
	[BACKUP_BARRED] =
		{"backup-failing", HEALTH_DEGRADED,
		 "give every member the credentials, the key file and the directory of the "
		 "schedule"},
	[BACKUP_UNVERIFIED] = {"backup-overdue", HEALTH_DEGRADED,
			       "run 'veristore-admin backup --verify', which names the cause"},
	[SCHEDULE_FAILING] = {"snapshot-schedule-failing", HEALTH_DEGRADED,
			      "delete snapshots that are no longer needed, or free space; the "
			      "snapshot is then taken within seconds"},
	[RESTORE_UNFINISHED] =
		{"restore-unfinished", HEALTH_DEGRADED,
		 "keep programs away from those files, and wait; if this lasts, remove the "
		 "cause that the leader's log names under VS2019, or restore that path again"},
	[CAS_DIFFER] = {"authorities-differ", HEALTH_DEGRADED,
			"give all members the same CAs, in their identity files or tls-ca"},
	[LOCKED_OUT] = {"clients-locked-out", HEALTH_DEGRADED,
			"put this node's earlier TLS files back, or give the clients matching "
			"ones; if they are to stay out, unmount them and restart this node"},
	[PEER_SETUP] = {"node-misconfigured", HEALTH_DEGRADED,
			"keep that node running, and run 'veristore-admin health' there"},
	[CLOCK_SKEW] = {"clock-skew", HEALTH_DEGRADED,
			"compare the clocks of the nodes, and synchronize them with NTP"},
	[LOOKS_COPIED] = {"unconfirmed-copy", HEALTH_DEGRADED,
			  "once all other nodes run, restart this one; at its next start it has no "
			  "vote until it has caught up"},
	[REVOKED_NAME] =
		{"revocation-incomplete", HEALTH_DEGRADED,
		 "compare 'veristore-admin client list' with 'revoke list', and revoke that "
		 "name again, or the key's fingerprint; if it may stay, renew its certificate"},
	[S3_CERTIFICATE] = {"s3-certificate", HEALTH_DEGRADED,
			    "put a valid certificate and its key into the files of s3-tls-cert= "
			    "and s3-tls-key="},
	[SERVICE_DOWN] =
		{"service-down", HEALTH_DEGRADED,
		 "correct what the log names under VS1014; the service then starts by itself"},
	[CERT_UNUSABLE] =
		{"certificate-unusable", HEALTH_DEGRADED,
		 "correct the files before that node restarts; its log names the problem"},
	[CERT_EXPIRING] = {"certificate-expiring", HEALTH_DEGRADED, renew_certificate},
	[CA_EXPIRING] = {"ca-expiring", HEALTH_DEGRADED, renew_authority},
	[MOUNTED_READ_ONLY] = {"mounted-read-only", HEALTH_READ_ONLY,
			       "mount it without ro to write"},
};

void health_report(struct health *h, enum cause cause, uint32_t node, const char *format, ...)
{
	const bool intended = cause == MOUNTED_READ_ONLY || cause == CERT_READ_ONLY;
	struct health_problem *p;
	va_list ap;

	/* Replacing a member needs a working cluster. */
	if (cause == UNREACHABLE && h->state == HEALTH_UNAVAILABLE)
		cause = MISSING;
	/* A mount that is read-only on purpose must not hide a fault. */
	if (causes[cause].state > h->state && !(intended && h->attention))
		h->state = causes[cause].state;
	h->attention |= !intended;
	if (h->count == HEALTH_PROBLEMS_MAX)
		return;
	p = &h->problem[h->count++];
	*p = (struct health_problem){.cause = causes[cause].name,
				     .node = node,
				     .advice = causes[cause].advice};
	va_start(ap, format);
	vsnprintf(p->reason, sizeof p->reason, format, ap);
	va_end(ap);
}
