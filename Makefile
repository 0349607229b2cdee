# VeriStore: `make help` lists the targets.  Everything is built under build/.

VARIANT ?= release
SEEDS ?= 1000
FUZZ_SECONDS ?= 600
# The states that clang's analyser explores for each function.  This is its own default.
LINT_STATES ?= 225000

ifeq ($(origin CC),default)
CC = gcc
endif
ifeq ($(VARIANT),fuzz)
CC = clang
endif

# Parallel unless -j is given, or goals depend on their order.  V=1 shows the commands.
ifeq ($(MAKELEVEL)$(word 2,$(MAKECMDGOALS)),0)
MAKEFLAGS += -j$(shell nproc)
endif
MAKEFLAGS += --no-print-directory
show = $(if $(filter 1,$(V)),,@echo '  $(1) $(2)';)

B := build/$(VARIANT)
OBJ := $(B)/obj
LINT := build/lint/$(LINT_STATES)

# build/deps.mk says which libraries there are.  The goals that only build the programs install
# nothing; the others first install the packages that are missing.
PLAIN_GOALS := clean help stop uninstall format
ifneq ($(filter-out $(PLAIN_GOALS),$(or $(MAKECMDGOALS),all)),)
include build/deps.mk
endif
ifneq ($(DEPS),skip)
SET_UP := $(if $(filter-out $(PLAIN_GOALS) all programs install build/%,$(MAKECMDGOALS)),build/deps.build)
endif

# --- flags

WARN := -Wall -Wextra -Wshadow -Wstrict-prototypes -Wmissing-prototypes -Wpointer-arith \
	-Wcast-qual -Wformat=2 -Wvla -Wundef
SAN_asan := -fsanitize=address,undefined -fno-sanitize-recover=all -fno-omit-frame-pointer
SAN_tsan := -fsanitize=thread -fno-omit-frame-pointer
SAN_coverage := --coverage
SAN_fuzz := -fsanitize=fuzzer-no-link,address,undefined -fno-sanitize-recover=all
OPT_release := -O2 -g
OPT_asan := -O1 -g
OPT_tsan := -O1 -g
OPT_coverage := -O0 -g
OPT_fuzz := -O1 -g
ifndef OPT_$(VARIANT)
$(error VARIANT is one of release asan tsan coverage fuzz)
endif
# asan and tsan are the variants of `make check`: there a warning is an error.
WERROR ?= $(if $(filter asan tsan,$(VARIANT)),-Werror)
STD := -std=c11 -D_GNU_SOURCE -D_FILE_OFFSET_BITS=64 -I. -pthread
ALL_CFLAGS = $(STD) $(WARN) $(WERROR) $(OPT_$(VARIANT)) $(SAN_$(VARIANT)) $(PART_CFLAGS) $(CPPFLAGS) $(CFLAGS)
LINK_FLAGS = $(SAN_$(VARIANT)) -pthread -Wl,--as-needed $(LDFLAGS)
LIBS = $(SSL_LIBS) $(ZSTD_LIBS) $(ISAL_LIBS) $(LDLIBS)
TOOL_LIBS = $(FUSE_LIBS) $(JSON_LIBS) $(HTTP_LIBS) $(EDIT_LIBS) $(CURL_LIBS) $(XML_LIBS) $(HTTP2_LIBS) $(PROTOBUF_LIBS)

# --- what there is

objs = $(patsubst %.c,$(OBJ)/%.o,$(1))
progs = $(patsubst %.c,$(B)/%,$(wildcard $(1)))

SRC_base := $(wildcard engine/base/*.c)
SRC_engine := $(filter-out $(SRC_base),$(wildcard engine/*/*.c engine/*/*/*.c))
SRC_consensus := $(wildcard consensus/*/*.c)
SRC_fs := $(if $(FUSE_LIBS),$(wildcard fs/*.c fs/*/*.c))
PROTO := build/proto/csi.pb-c
SRC_tools := $(filter-out %/main.c,$(wildcard tools/*/*.c tools/*/*/*.c)) $(PROTO).c
SRC_test := $(filter-out tests/lib/fuzz_main.c $(if $(FUSE_LIBS),,tests/lib/power_loss_disk.c),$(wildcard tests/lib/*.c))
SRC_sim := $(filter-out tests/sim/test_% tests/sim/veristore_sim.c $(if $(FUSE_LIBS),,tests/sim/fuse_kernel%),$(wildcard tests/sim/*.c))
ARCHIVES := base engine consensus fs tools test sim

PROGS := veristore veristore-admin veristore-csi veristore-bench
PROG_FILES := $(PROGS:%=$(B)/%)
TEST_PROGS := $(call progs,tests/unit/test_*.c tests/crash/test_*.c tests/sim/test_*.c)
TEST_PROGS := $(filter-out $(if $(FUSE_LIBS),,$(B)/tests/unit/test_fs_% $(B)/tests/crash/test_mount_%),$(TEST_PROGS))
TESTS_TOOLS := $(filter $(B)/tests/unit/test_tools_% $(B)/tests/sim/test_tools_%,$(TEST_PROGS))
TESTS_FS := $(filter $(B)/tests/unit/test_fs_% $(B)/tests/crash/test_fs_% \
	$(B)/tests/sim/test_fs_% $(B)/tests/crash/test_mount_%,$(TEST_PROGS))
TESTS_LOW := $(filter-out $(TESTS_FS) $(TESTS_TOOLS),$(TEST_PROGS))
SIM := $(if $(FUSE_LIBS),$(B)/veristore-sim)
MANUAL := $(B)/write-manual
TORTURE_PROG := $(B)/veristore-torture
PRELOADS := $(patsubst tests/preload/%.c,$(B)/%.so,$(wildcard tests/preload/*.c))
S3_LOAD := $(B)/s3-load
LINEAR_KEY := $(B)/linear-key
FUZZERS := $(call progs,tests/fuzz/fuzz_*.c)
# Programs whose threads take turns by a seed (tests/lib/coop.h), and the calls that go there.
COOP := $(SIM) $(addprefix $(B)/tests/,sim/test_coop sim/test_group_counters sim/test_fs_group \
	sim/test_client_many sim/test_fs_append sim/test_fs_recall sim/test_fs_late_commit \
	sim/test_fs_scenario sim/test_fs_named sim/test_fs_queue sim/test_tools_runbook \
	sim/test_fs_stale_locks sim/test_fs_session_end sim/test_fs_overwrite sim/test_fs_pages sim/test_tools_queues) \
	$(call progs,tests/sim/test_node*.c tests/sim/test_store_*.c tests/sim/test_fs_client*.c)
COOP_CALLS := $(addprefix pthread_,create join detach self mutex_init mutex_destroy mutex_lock mutex_unlock \
	rwlock_init rwlock_destroy rwlock_rdlock rwlock_wrlock rwlock_unlock cond_init \
	cond_destroy cond_wait cond_timedwait cond_signal cond_broadcast) clock_gettime usleep
# The calls of fs/fuse that go to a simulated kernel (tests/sim/fuse_kernel.h).
KERNEL_CALLS := fuse_session_mount write writev statx fchownat open_by_handle_at name_to_handle_at chdir \
	unshare close_range realpath gettid kill pthread_kill sysconf getpagesize watchdog_start

LOW := $(B)/libconsensus.a $(B)/libengine.a $(B)/libbase.a
TEST := $(B)/libsim.a $(B)/libtest.a

ALL_SRC := $(wildcard engine/*/*/*.[ch] tools/*/*/*.[ch] fs/*.[ch] \
	$(addsuffix /*/*.[ch],engine consensus fs tools tests))

# --- building

.PHONY: all programs tests run stop demo test test-long test-guest test-systemd test-s3 bench-s3 bench-endpoint check lint soak mutants fuzz bench coverage install uninstall \
	deb help clean deps format manual tidy FORCE
.DELETE_ON_ERROR:
.SECONDARY:

all: programs ## build the programs (build/bin); installs nothing
programs: $(PROG_FILES)
ifeq ($(VARIANT),release)
	@mkdir -p build/bin
	@for p in $(PROGS); do ln -sf ../release/$$p build/bin/$$p; done
endif
tests: programs $(TEST_PROGS) $(FUZZERS) $(SIM) $(MANUAL) $(LINEAR_KEY)

build/deps.mk: tests/deps.sh $(SET_UP)
	@sh tests/deps.sh flags $@
build/deps.build: tests/deps.sh
	@sh tests/deps.sh build

# Changed flags rebuild everything.
$(B)/flags: FORCE
	@mkdir -p $(@D)
	@echo '$(CC) $(ALL_CFLAGS) $(LDFLAGS)' | cmp -s - $@ || echo '$(CC) $(ALL_CFLAGS) $(LDFLAGS)' >$@

$(OBJ)/fs/fuse/%.o $(OBJ)/tests/lib/power_loss_disk.o $(OBJ)/tests/sim/fuse_kernel.o $(OBJ)/tests/unit/test_fs_%.o: \
	private PART_CFLAGS = $(FUSE_CFLAGS)

# The messages of the CSI driver.  They count as system headers, so that no linter reads them.
PROTO_USERS := $(wildcard tools/csi/*.c tests/*/*_csi*.c)
$(PROTO).c $(PROTO).h &: tools/csi/csi.proto
	@mkdir -p $(@D)
	$(call show,PROTOC,$<)protoc-c --proto_path=$(<D) --c_out=$(@D) $<
$(call objs,$(PROTO_USERS)) $(PROTO_USERS:%=$(LINT)/%.ok): $(PROTO).h
$(call objs,$(PROTO_USERS) $(PROTO).c) $(PROTO_USERS:%=$(LINT)/%.ok): \
	private PART_CFLAGS = -isystem $(dir $(PROTO)) -Wno-cast-qual

$(OBJ)/%.o: %.c $(B)/flags
	@mkdir -p $(@D)
	$(call show,CC,$<)$(CC) $(ALL_CFLAGS) -MMD -MP -c $< -o $@

define archive
$(B)/lib$(1).a: $$(call objs,$$(SRC_$(1))) $(B)/flags
	@rm -f $$@
	@ar rcs $$@ $$(filter %.o,$$^)
endef
$(foreach a,$(ARCHIVES),$(eval $(call archive,$(a))))

# An archive sees the ones to its right only, so an upward call does not link.
define link
@mkdir -p $(@D)
$(call show,LD,$@)$(CC) $(LINK_FLAGS) -o $@ $(filter %.o %.a,$^)
endef

$(PROG_FILES) $(MANUAL) $(S3_LOAD): $(B)/%: $(B)/libtools.a $(B)/libfs.a $(LOW)
	$(call show,LD,$@)$(CC) $(LINK_FLAGS) -o $@ $(filter %.o,$^) $(filter %.a,$^) $(TOOL_LIBS) $(LIBS)
$(B)/veristore: $(OBJ)/tools/daemon/main.o
$(B)/veristore: LINK_FLAGS += -rdynamic # function names in backtraces
$(OBJ)/tools/daemon/http_page.o: $(wildcard tools/daemon/status_page.*)
$(B)/veristore-admin: $(OBJ)/tools/admin/main.o
$(B)/veristore-csi: $(OBJ)/tools/csi/main.o
$(B)/veristore-bench: $(call objs,$(wildcard tests/bench/*.c))
# The daemon as a later release might be, for mount/supervise_layout.  Only the sources that depend
# on the changed layouts are compiled again.
$(B)/veristore-next: $(OBJ)/tools/daemon/main.o $(B)/libtools.a $(B)/libfs.a $(LOW)
	@mkdir -p $(B)/next/fs/state $(B)/next/fs/fuse
	@sed '/^struct handle_file {/a uint64_t later;' fs/state/handle_table.h >$(B)/next/fs/state/handle_table.h
	@sed '/^struct inflight {/a uint64_t later;' fs/fuse/inflight.h >$(B)/next/fs/fuse/inflight.h
	@! cmp -s fs/state/handle_table.h $(B)/next/fs/state/handle_table.h && ! cmp -s fs/fuse/inflight.h $(B)/next/fs/fuse/inflight.h
	$(call show,LD,$@)$(CC) -iquote $(B)/next $(STD) $(FUSE_CFLAGS) $(LINK_FLAGS) -o $@ \
		$$(grep -lE 'handle_(entry|file)|[>&]inflight\b' $(SRC_fs) $(SRC_tools)) $^ $(TOOL_LIBS) $(LIBS)
tests: $(B)/veristore-next
$(MANUAL): $(OBJ)/tools/manual/main.o
$(S3_LOAD): $(OBJ)/tests/s3/load.o
$(PRELOADS): $(B)/%.so: tests/preload/%.c
	@mkdir -p $(@D)
	$(call show,CC,$<)$(CC) $(STD) $(WARN) $(WERROR) -O2 -shared -fPIC -o $@ $<
$(TORTURE_PROG): $(call objs,$(wildcard tests/torture/*.c)) $(B)/libtest.a
	$(link)
$(LINEAR_KEY): $(OBJ)/tests/s3/linear_key.o $(OBJ)/tests/lib/linear.o $(B)/libbase.a
	$(link) $(LIBS)
$(TESTS_LOW): $(B)/%: $(OBJ)/%.o $(TEST) $(LOW)
	$(link) -lcmocka $(LIBS)
$(SIM): $(OBJ)/tests/sim/veristore_sim.o $(TEST) $(B)/libtools.a $(B)/libfs.a $(LOW)
	$(link) $(TOOL_LIBS) $(LIBS)
ifeq ($(VARIANT),release)
	@mkdir -p build/bin
	@ln -sf ../release/veristore-sim build/bin/veristore-sim
endif
$(COOP) $(addprefix $(B)/tests/,crash/test_alloc_fail crash/test_fs_alloc sim/test_fs_sim): \
	LINK_FLAGS += -Wl,-u,__wrap_malloc,--wrap=malloc,--wrap=calloc,--wrap=realloc
$(B)/tests/unit/test_env_posix: LINK_FLAGS += -Wl,--wrap=pread64,--wrap=pwritev64
$(B)/tests/unit/test_tier_upload: LINK_FLAGS += -Wl,--wrap=malloc
$(COOP): LINK_FLAGS += $(COOP_CALLS:%=-Wl,--wrap=%)
$(B)/tests/sim/test_fs_pages: LINK_FLAGS += $(KERNEL_CALLS:%=-Wl,--wrap=%)
$(TESTS_FS): $(B)/%: $(OBJ)/%.o $(TEST) $(B)/libtools.a $(B)/libfs.a $(LOW)
	$(link) -lcmocka $(TOOL_LIBS) $(LIBS)
$(TESTS_TOOLS): $(B)/%: $(OBJ)/%.o $(TEST) $(B)/libtools.a $(B)/libfs.a $(LOW)
	$(link) -lcmocka $(TOOL_LIBS) $(LIBS)
ifeq ($(VARIANT),fuzz)
$(FUZZERS): LINK_FLAGS = -fsanitize=fuzzer,address,undefined -pthread $(LDFLAGS)
$(FUZZERS): $(B)/%: $(OBJ)/%.o $(TEST) $(B)/libtools.a $(B)/libfs.a $(LOW)
else
$(FUZZERS): $(B)/%: $(OBJ)/%.o $(OBJ)/tests/lib/fuzz_main.o $(TEST) $(B)/libtools.a $(B)/libfs.a $(LOW)
endif
	$(link) $(TOOL_LIBS) $(LIBS)

-include $(wildcard $(foreach d,$(OBJ) $(LINT),$(d)/*/*.d $(d)/*/*/*.d $(d)/*/*/*/*.d))

# --- using

run: programs ## start a file system to try (tools/run.sh)
	@sh tools/run.sh start
stop: ## stop what `make run` started
	@sh tools/run.sh stop

demo: programs ## three nodes on this machine, a killed leader (tools/demo.sh)
	@sh tools/demo.sh

# deps comes first, so that packages are installed while the compiler runs.
test: deps tests ## all but the long tests; ONLY="name..." selects any
	@VARIANT=$(VARIANT) bash tests/run.sh $(or $(ONLY),short)
test-long: deps-long tests ## the tests that make test leaves out, with a browser and packaging tools; ONLY
	@VARIANT=$(VARIANT) bash tests/run.sh $(or $(ONLY),long)

GUEST_TESTS := $(or $(ONLY),$(shell sed 's/\x23.*//' tests/guest/tests.txt))
GUEST_PROGS := $(call progs,$(foreach t,$(GUEST_TESTS),tests/$(t).c tests/*/$(t).c tests/$(t)/*.c))
test-guest: programs $(filter $(GUEST_PROGS),$(TEST_PROGS) $(FUZZERS)) ## tests on Debian's kernel, under qemu; ONLY, KERNEL=6.12
	@sh tests/deps.sh mount
	@set -f; VARIANT=$(VARIANT) bash tests/guest/run.sh bash tests/run.sh $(GUEST_TESTS)

test-systemd: programs ## the Debian package in a guest with systemd; as root
	@bash tests/guest/systemd.sh $(B)

test-s3: programs ## the tier against a real S3 server, and S3 clients against the endpoint; as root
	@sh tests/deps.sh s3
	@for t in single cluster keys restore versions clients sync_edits; do VS_BIN=$(CURDIR)/$(B) timeout 1800 bash tests/s3/$$t.sh || \
		[ "$$?$$CI" = 77 ] || exit 1; done
bench-s3: programs ## compare the tier with rclone and s3fs; as root
	@sh tests/deps.sh s3
	@bash tests/s3/bench.sh

bench-endpoint: programs $(S3_LOAD) ## compare the S3 endpoint with minio and garage from PATH, or with BASELINE=DIR; as root
	@VS_BIN=$(CURDIR)/$(B) bash tests/s3/bench_endpoint.sh

.PHONY: unit-tests test-unit test-debian test-arm64 release-check mutants-apply deps-long deps-check
SHORT_UNITS := $(patsubst tests/%.c,%,$(shell grep -L 'test-suite: long' tests/unit/test_*.c))
unit-tests: programs $(SHORT_UNITS:%=$(B)/tests/%) $(FUZZERS)
test-unit: unit-tests ## the short unit tests and the fuzz corpora
	@VARIANT=$(VARIANT) bash tests/run.sh $(SHORT_UNITS) fuzz

.PHONY: test-containers
test-containers: image ## the image in podman; podman, Samba and Ganesha on a supervised mount; as root
	@sh tests/deps.sh containers
	@VS_BIN=$(CURDIR)/$(B) timeout 1800 bash tests/platform/image.sh
	@VS_BIN=$(CURDIR)/$(B) timeout 1800 bash tests/platform/containers.sh
.PHONY: image test-chart test-kubernetes
test-chart: ## lint and render the Helm chart, without a cluster
	@sh tests/deps.sh chart
	@bash tests/kubernetes/run.sh templates
test-kubernetes: image ## the Helm chart in a private Kubernetes cluster; as root; ONLY="case..."
	@sh tests/deps.sh kubernetes
	@VS_BIN=$(CURDIR)/$(B) timeout 3600 bash tests/kubernetes/run.sh all $(ONLY)
test-debian: ## make run, test and deb in a fresh Debian 13, or RELEASE=bookworm; as root
	@bash tests/platform/debian.sh $(or $(RELEASE),trixie)
test-arm64: ## cross-build, and open the format fixtures under qemu-user; as root
	+@bash tests/platform/arm64.sh

CHECKS := tidy mutants-apply lint test-asan test-tsan test-races
STEPS := test test-long test-guest test-s3 test-containers test-kubernetes $(CHECKS) test-systemd test-debian test-arm64 \
	torture torture-guest mutants
release-check: deps-check ## all but soak and fuzz, for hours; STEPS="target..." selects; as root
	@failed=; for step in $(STEPS); do CI=true $(MAKE) $$step || failed="$$failed $$step"; done; \
	[ -z "$$failed" ] || { echo "release-check: failed:$$failed"; exit 1; }
	@echo 'release-check: passed: $(STEPS)'

check: deps-check ## tests under sanitizers, and every linter
	for step in $(CHECKS); do $(MAKE) $$step || exit; done
.PHONY: test-asan test-tsan test-races
test-asan: deps ## the C tests under the address and undefined behaviour sanitizers
	$(MAKE) VARIANT=asan tests
	TEST_SECONDS=3600 VARIANT=asan bash tests/run.sh unit crash sim fuzz
TSAN_UNITS := $(patsubst %.c,build/tsan/%,$(wildcard tests/unit/test_*.c))
test-tsan: deps ## the unit tests that can create a thread, under the thread sanitizer
	$(call show,MAKE,tsan)$(MAKE) VARIANT=tsan programs $(TSAN_UNITS)
	@TEST_SECONDS=3600 VARIANT=tsan bash tests/run.sh \
		$$(nm -A $(TSAN_UNITS) | sed -n 's,.*/\(.*\): *U pthread_create.*,\1,p')
test-races: deps ## parallel work on the mounts of a cluster, under the thread sanitizer
	$(call show,MAKE,tsan)$(MAKE) VARIANT=tsan programs
	@VARIANT=tsan bash tests/run.sh parallel_work

tidy: $(call objs,$(filter-out tests/% %.h,$(ALL_SRC))) ## rules for includes, call cycles and style (tests/tidy.sh)
	@CC='$(CC)' sh tests/tidy.sh selftest
	@TIDY_OBJECTS=$(OBJ) sh tests/tidy.sh

# One stamp a file, so that lint runs in parallel and repeats only what changed.
LINT_EXEMPT := $(shell grep ^t tests/lint-exempt.txt)
SCRIPTS := .ci/run $(wildcard tests/*.sh tests/*/*.sh tests/*/*.py tests/mount/*/*.sh tests/mount/*/*.py tools/*.sh tools/*/*.sh debian/p*) \
	$(wildcard tools/packaging/image/*.sh tools/packaging/helm/scripts/*.sh) tools/packaging/mount.veristore tools/packaging/umount.veristore
FILES ?= $(ALL_SRC) $(filter-out $(LINT_EXEMPT),$(SCRIPTS))
# Without that commit, as in a shallow clone, the pattern % keeps every file.
ifdef SINCE
FILES := $(filter $(shell git diff --name-only $(SINCE) -- && git ls-files -o --exclude-standard || echo %),$(FILES))
endif
CPPCHECK := cppcheck -q -j$$(nproc) --error-exitcode=1 --std=c11 --enable=warning,portability,performance \
	--inline-suppr --library=posix --suppress=missingIncludeSystem --suppress=readdirCalled \
	--suppress=ctunullpointer --cppcheck-build-dir=$(LINT) -D_GNU_SOURCE -D__GNUC__ -I.
lint: $(FILES:%=$(LINT)/%.ok) ## formatter and static analysers; FILES="path..." or SINCE=commit selects
	$(if $(filter %.c,$(FILES)),$(call show,LINT,cppcheck)$(CPPCHECK) $(filter %.c,$(FILES)))
$(LINT)/%.c.ok: %.c .clang-format .clang-tidy tests/lint-exempt.txt
	@mkdir -p $(@D)
	$(call show,LINT,$<)clang-format --dry-run -Werror $<
	@clang -fsyntax-only -Wthread-safety $(STD) $(WARN) -Werror $(FUSE_CFLAGS) $(PART_CFLAGS) -MMD -MP -MT $@ -MF $@.d $<
	@$(if $(filter $<,$(LINT_EXEMPT)),,clang-tidy --quiet $< -- $(STD) $(FUSE_CFLAGS) $(PART_CFLAGS) -fno-caret-diagnostics \
		-Xclang -analyzer-config -Xclang max-nodes=$(LINT_STATES))
	@touch $@
$(LINT)/%.h.ok: %.h .clang-format
	@clang-format --dry-run -Werror $< && mkdir -p $(@D) && touch $@
$(LINT)/%.py.ok: %.py
	$(call show,LINT,$<)/usr/bin/flake8 --max-line-length=120 $< && mkdir -p $(@D) && touch $@
$(LINT)/%.ok: % .shellcheckrc $(wildcard tests/mount/lib*.sh)
	$(call show,LINT,$<)shellcheck -x $< && mkdir -p $(@D) && touch $@

soak: tests ## simulators with SEEDS=n seeds from FIRST=seed on, on all processors; power loss for n seconds
	build/$(VARIANT)/veristore-sim --seed $(or $(FIRST),1) --seeds $(SEEDS) --jobs $$(nproc)
	build/$(VARIANT)/veristore-sim --nodes 0 --seed $(or $(FIRST),1) --seeds $(SEEDS) --jobs $$(nproc)
	@VS_SEEDS=$(SEEDS) VS_SEED_FIRST=$(or $(FIRST),1) VARIANT=$(VARIANT) TEST_SECONDS=86400 \
		bash tests/run.sh $(or $(ONLY),test_raft_sim test_group_counters test_random test_mount_cluster test_mount_posix)
	@$(if $(ONLY),,VS_MOUNT_SECONDS=$(SEEDS) VARIANT=$(VARIANT) TEST_SECONDS=86400 \
		bash tests/run.sh 'test_mount_power_loss*')

.PHONY: torture torture-guest
tests test-guest torture torture-guest: $(TORTURE_PROG) $(PRELOADS)
torture: deps programs ## shared files and faults against ext4; as root; TORTURE="--seconds 600"
	$(TORTURE_PROG) --bin $(B) $(or $(TORTURE),--seconds 600)
torture-guest: deps programs ## the same on Debian's kernel, under qemu
	bash tests/guest/run.sh $(TORTURE_PROG) --bin $(B) $(or $(TORTURE),--seconds 600)

mutants: build/deps.mk ## mutation testing; ONLY="name..."
	@bash tests/mutants.sh $(ONLY)
mutants-apply: ## check that every mutation applies and compiles
	@CC='$(CC)' bash tests/mutants.sh --check

fuzz: ## libFuzzer on every parser, FUZZ_SECONDS each
	@sh tests/deps.sh check
	$(MAKE) VARIANT=fuzz fuzzers
	@for f in $(patsubst tests/fuzz/fuzz_%.c,%,$(wildcard tests/fuzz/fuzz_*.c)); do \
		mkdir -p build/fuzz/corpus/$$f tests/fuzz/corpus/$$f && \
		build/fuzz/tests/fuzz/fuzz_$$f -max_total_time=$(FUZZ_SECONDS) \
		-artifact_prefix=build/fuzz/$$f- build/fuzz/corpus/$$f tests/fuzz/corpus/$$f || exit 1; \
	done
.PHONY: fuzzers
fuzzers: $(FUZZERS)

bench: programs ## measure (veristore-bench $(BENCH)); BENCH=backup: only the rates of backups
	@$(if $(filter backup,$(BENCH)),,build/bin/veristore-bench $(BENCH))
	@$(if $(filter-out backup,$(BENCH)),,bash tests/bench/backup_rates.sh)

.PHONY: bench-peers
bench-peers: programs ## compare with MooseFS, CephFS and GlusterFS, which it installs and starts; as root; BENCH="option..."
	@sh tests/deps.sh peers
	@VS_BIN=$(CURDIR)/$(B) bash tests/bench/peers.sh run $(BENCH)

coverage: ## lines and branches the tests reach, per file; ONLY="name..." selects tests
	$(MAKE) VARIANT=coverage tests
	find build/coverage -name '*.gcda' -delete
	VARIANT=coverage bash tests/run.sh $(ONLY)
	@sh tests/coverage.sh

install: programs ## install to /usr/local, or to prefix=DIR
	@bash tools/packaging/install.sh install $(B)
uninstall: ## remove the installed files
	@bash tools/packaging/install.sh uninstall $(B)

deb: programs ## build a Debian package in build/
	@sh tests/deps.sh deb
	@bash tools/packaging/deb.sh $(B) build

image: programs ## build an OCI image in build/image
	@sh tests/deps.sh image
	@bash tools/packaging/image/image.sh $(B) build/image

.PHONY: dist
dist: image ## what a release publishes, in build/dist: both images, the chart and the package; as root, on amd64
	@sh tests/deps.sh deb
	@sh tests/deps.sh chart
	@rm -rf build/dist && mkdir build/dist
	@bash tools/packaging/deb.sh $(B) build/dist
	@PATH=$(CURDIR)/build/kubernetes/bin:$$PATH helm package -d build/dist tools/packaging/helm
	@cp build/image/veristore.tar build/dist/veristore-image-$$(dpkg --print-architecture).tar
	+@bash tools/packaging/arm64.sh
	@SYSROOT=build/arm64/sysroot bash tools/packaging/image/image.sh build/arm64 build/arm64/image
	@cp build/arm64/image/veristore.tar build/dist/veristore-image-arm64.tar
	@cd build/dist && sha256sum veristore* >SHA256SUMS

deps: build/deps.mk ## install the Debian packages that are missing
	@sh tests/deps.sh mount
deps-long: deps
	@sh tests/deps.sh long
deps-check: deps-long
	@sh tests/deps.sh check

format: ## clang-format every file in place
	clang-format -i $(ALL_SRC)

manual: $(MANUAL) ## write the option sections of veristore(8) and docs/options.md
	@$< markdown <docs/options.md >$(B)/manual.new && cp $(B)/manual.new docs/options.md
	@$< mdoc <tools/man/veristore.8 >$(B)/manual.new && cp $(B)/manual.new tools/man/veristore.8

clean: ## remove build/
	rm -rf build

help: ## this list
	@awk -F':.*## ' '/^[a-z0-9-]+:.*## / {printf "  make %-14s %s\n", $$1, $$2}' Makefile
	@echo '  VARIANT=release|asan|tsan|coverage|fuzz, CFLAGS, prefix, DESTDIR'
