#!/bin/sh
# systemd.generator(7): make each veristore@NAME.service depend on the mounts that hold its
# directories.  The unit cannot do so itself, because [Unit] does not expand variables.
set -eu

# setting NAME FILE: the value without its quotes, with % doubled for a unit file.
setting()
{
	sed -n "s/^[[:space:]]*$1[[:space:]]*=[[:space:]]*//p" "$2" | tail -n 1 |
		sed -E "s/[[:space:]]+\$//; s/^([\"'])(.*)\\1\$/\\2/; s/%/%%/g"
}

for conf in /etc/veristore/*.conf; do
	[ -f "$conf" ] || continue
	dir=$1/veristore@$(basename "$conf" .conf).service.d
	mkdir -p "$dir"
	printf '[Unit]\nSourcePath=%s\nRequiresMountsFor="%s" "%s"\n' "$conf" \
		"$(setting DATA_DIR "$conf")" "$(dirname "$(setting MOUNTPOINT "$conf")")" \
		>"$dir/mounts.conf"
done
