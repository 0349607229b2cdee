# shellcheck shell=bash
# Fixed seeds of the torture test (tests/torture/README.md).  They cover only the combinations below.
# Left to `make torture`: the settings outage and absence, signals during a member's failure,
# and the operation deadlock.  Each fault that a line names occurs within its steps.
# test-schedule: slow
. "$(dirname "$0")/../lib.sh"
need ip curl

torture() # SEED STEPS SETTINGS OPS
{
	veristore-torture --bin "$VS_BIN" --shrink 10 --seed "$1" --steps "$2" --settings "$3" --ops "$4" || exit
}

torture 1 300 noptrace,signals create,replace,append,resize,lock,map,opath
torture 9 200 pidns,clocks,tier,evict name,cwd,race,s3,snapshot
torture 5006 300 supervise create,append,lock,map,opath,cwd
torture 17986307467 370 pidns,supervise replace,append,resize,lock,map,advise
torture 46 350 kill,restart,pause,partition append,resize,lock
torture 17985939648 240 clocks,kill,restart,pause create,lock,cwd,s3,snapshot
torture 17988717814 124 pidns,signals,kill,supervise replace,resize,map,advise,name,opath,race
torture 17988717817 40 noptrace,tier,kill,supervise create,replace,map,advise,opath,race,s3
torture 17988887226 401 pagecache,kill,supervise create,replace,append,resize,lock,map,advise,race
torture 17988902051095 400 pagecache,supervise create,replace,append,resize,lock,map,advise
torture 17988910081038 134 pagecache,clocks,supervise create,replace,append,resize,lock,map,advise
torture 17988916252039 522 pagecache,pidns,noptrace,signals replace,map,advise,name
torture 17991393860 208 pidns,signals,kill resize,lock,map,name,opath,cwd,deadlock
torture 3 200 full,supervise create,replace,append,resize,map,name,s3,snapshot
torture 9 200 full,confined,relaxed,kill create,replace,append,resize,name,extract,burst
torture 95 250 supervise extract
torture 111 100 pause,crash,supervise burst
torture 121 100 kill,crash,supervise,relaxed name,burst
torture 134 200 relaxed s3,burst
