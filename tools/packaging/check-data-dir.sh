#!/bin/sh
# check-data-dir DATA_DIR MARKER: keep veristore@.service from serving a new, empty store in
# place of one whose disk is missing.  The unit creates MARKER after its first start.
set -eu

case $1 in veristore://*) exit 0 ;; esac # a client has no store

if [ -e "$1/super" ] || [ -e "$1/tree" ] || [ -e "$1/veristore.node" ]; then
	exit 0
elif [ -e "$2" ]; then
	echo "the store in $1 is missing; mount its disk, or remove $2 to create a new store" >&2
	exit 1
elif [ ! -d "$1" ]; then
	echo "$1 does not exist; mount its disk, or create the directory for a new store" >&2
	exit 1
fi
