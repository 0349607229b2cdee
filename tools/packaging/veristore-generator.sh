#!/bin/sh
# systemd.generator(7): write what veristore@NAME.service cannot say itself, because [Unit] does
# not expand variables.  That is its dependency on the mounts that hold its directories, and a
# mount unit for MOUNTPOINT, which RequiresMountsFor= of other units can find.
set -eu
# In the late directory, a mount unit from fstab takes precedence.
normal=$1 late=${3:-$1}
cd /

# setting NAME FILE: the last value, without its quotes.
setting()
{
	sed -nE "/^\\s*$1\\s*=/ {s/^[^=]*=\\s*//; s/\\s+\$//; s/^([\"'])(.*)\\1\$/\\2/; h}; \$ {x; p}" "$2"
}

# requires_mounts_for PATH: unit files expand % and unquote this setting.
requires_mounts_for()
{
	printf '%s\n' "$1" | sed 's/%/%%/g; s/["\\]/\\&/g; s/.*/RequiresMountsFor="&"/'
}

# The service does the mounting.  The unit's own mount command only waits for it (see
# mount.veristore), and Wants= rather than Requires= lets that wait outlast a failed start.
# A failed unmount would let dependent units start again too early, so the unmount is lazy.
# The default dependencies would put the unit before local-fs.target, which the service follows.
mount_unit()
{
	where=$(printf '%s\n' "$point" | sed 's/%/%%/g')
	cat <<-END
		[Unit]
		Description=VeriStore mount point $where
		Documentation=man:veristore(8)
		SourcePath=$conf
		DefaultDependencies=no
		Wants=$service
		After=$service
		PartOf=$service
		Conflicts=umount.target
		Before=umount.target
		StartLimitIntervalSec=0

		[Mount]
		What=$service
		Where=$where
		Type=veristore
		LazyUnmount=yes
		TimeoutSec=infinity
	END
}

# A client starts after the members on its machine that have no mount, and stops before them.
# It does not depend on them otherwise, so that it outlasts their restarts.
after_local_members()
{
	for other in /etc/veristore/*.conf; do
		[ -f "$other" ] && [ "$(setting MOUNTPOINT "$other")" = --no-mount ] || continue
		echo "After=veristore@$(basename "$other" .conf).service"
	done
}

generate()
{
	data=$(setting DATA_DIR "$conf")
	point=$(setting MOUNTPOINT "$conf")
	[ -n "$data" ] || return 0
	mkdir -p "$normal/$service.d"
	{
		printf '[Unit]\nSourcePath=%s\n' "$conf"
		case $data in
		veristore://*) after_local_members ;;
		*) requires_mounts_for "$(realpath -ms -- "$data")" ;;
		esac
		case $point in
		'' | --no-mount) return 0 ;;
		esac
		point=$(realpath -m -- "$point")
		requires_mounts_for "${point%/*}/"
		unit=$(systemd-escape --path --suffix=mount "$point") || return 0
		[ "$point" != / ] && [ ! -e "$late/$unit" ] || return 0
		echo "PartOf=$unit"
		mount_unit >"$late/$unit"
	} >"$normal/$service.d/mounts.conf"
}

# generate_all yes|no: for the instances that are enabled, or for the others.
generate_all()
{
	for conf in /etc/veristore/*.conf; do
		name=${conf##*/}
		service=veristore@${name%.conf}.service
		enabled=no
		for link in /etc/systemd/system/*.wants/"$service"; do
			[ ! -L "$link" ] || enabled=yes
		done
		[ ! -f "$conf" ] || [ $enabled != "$1" ] || generate
	done
}

# Of several files with one mount point, the first gets the mount unit.
generate_all yes
generate_all no
