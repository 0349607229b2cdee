#!/bin/sh
# setup.sh: run the commands of /etc/setup on this pod's member, and again when they or the secrets
# change.  One that fails is repeated, and holds up neither the others nor the member.
set -u
trap exit TERM

checksum()
{
	cat /etc/setup/commands /etc/s3-keys/* 2>/dev/null | sha256sum
}

run_all()
{
	status=0
	while read -r line; do
		case $line in '' | '#'*) continue ;; esac
		if sh -c "exec veristore-admin -s /run/veristore/data --timeout 60 $line" </dev/null >/dev/null; then
			echo "done: $line"
		else
			echo "failed, and will be repeated: $line"
			status=1
		fi
	done </etc/setup/commands
	return $status
}

applied=
while :; do
	pause_s=2 wanted=$(checksum)
	# Without its daemon, veristore-admin would open the store itself.
	if [ "$wanted" != "$applied" ] && curl -fs --noproxy '*' --max-time 15 -o /dev/null "http://$(hostname):9470/ready"; then
		run_all &
		if wait $!; then applied=$wanted; else pause_s=20; fi
	fi
	sleep $pause_s &
	wait $!
done
