#!/bin/bash
# The Prometheus alert rules fire and resolve as rules_test.yml says.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
need promtool

cd "$SRC/tools/packaging/prometheus" || fail "no rules"
vs_expect 0 SUCCESS promtool test rules rules_test.yml
while read -r alert; do
	grep -q "alertname: $alert\$" rules_test.yml || fail "$alert has no test"
done < <(sed -n 's/.*- alert: //p' ../helm/monitoring/veristore.rules.yml)
