# Commands for a fresh machine: `make run`, `make cluster`, `make test`. Each does all its own set-up.

# Seconds of the demo, and Enter messages a second of all its brokers together. Without them it goes on until Ctrl-C,
# or for a minute where there is no terminal.
DURATION ?=
RATE ?=
# dpdk or kernel, in a private network. `make run` also takes memif, which is its default and needs none.
RUN_BACKEND := $(or $(BACKEND),memif)
BACKEND ?= dpdk
# Where the demo keeps its files; its logs are in memory.
DIR ?= target/demo
# How often the leader of `make cluster` is killed.
KILLS ?= 3
# Length of `make soak`, and the seed of its faults: by default another one each time.
SECONDS ?= $(or $(DURATION),1800)
MINUTES ?= $(shell expr '(' $(SECONDS) + 59 ')' / 60)
SEED ?=
# A directory with the programs of the last release: `make soak` then begins by upgrading from them.
RELEASED ?=
# The parts of `make test-long` to run: by default all.
PARTS ?=
# With PGO=no, `make dist`, `install`, `deb` and `bench` make a plain release build, in a third of the time.
# `make install` puts the programs into its `bin`, as `cargo install` does.
PREFIX ?= $(or $(CARGO_HOME),$(HOME)/.cargo)

# Where rustup puts cargo, for a shell that has not been told yet; and where set-up puts its tools.
export PATH := $(HOME)/.cargo/bin:$(CURDIR)/.cmake/bin:$(CURDIR)/target/tools/bin:$(PATH)
# Aeron's C driver is built for machines of the last fifteen years, not for this very one.
ifeq ($(shell uname -m),x86_64)
export RUSTERON_C_MARCH ?= x86-64-v2
else ifeq ($(shell uname -m),aarch64)
export RUSTERON_C_MARCH ?= armv8-a
endif
MAKEFLAGS += --no-print-directory
# With --workspace every dependency has the same features whichever programs are built, so none is
# compiled twice.
BUILD := cargo build --release --locked --workspace
# For trying Rialto. All targets with these settings share one build.
TRIAL := $(BUILD) --config .config/demo.toml
VENUE := rialto $(addprefix rialto-,api archive desk fix hw metrics reporter top venue)
RIALTO := $${CARGO_TARGET_DIR:-target}/release/rialto
# Where hwconfig/dist.sh puts the production build.
PRODUCTION := $${CARGO_TARGET_DIR:-target}/dist/rialto
.DEFAULT_GOAL := help
.PHONY: help run build install cluster soak bench check test test-all test-long surface dist deb setup setup-aeron setup-bench setup-deb setup-lab setup-test

help: ## this list
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "make %-9s %s\n", $$1, $$2 }' Makefile

run: $(if $(filter memif,$(RUN_BACKEND)),setup,setup-lab) ## build, then the demo with its web page; DURATION=60 RATE=20000 BACKEND=memif
	@$(TRIAL) --bin rialto --bin rialto-api
	@exec $(RIALTO) demo $(if $(DURATION),--duration $(DURATION)) \
		$(if $(RATE),--rate $(RATE)) --backend $(RUN_BACKEND) --dir $(DIR)

build: setup ## add the other programs of a venue to the demo's, in target/release
	@$(TRIAL) $(addprefix --bin ,$(VENUE))

install: setup ## make the production build, and install it; PREFIX=~/.cargo PGO=yes
	@hwconfig/dist.sh --may-lack pgo --may-lack aeron
	@install -Dv -t $(PREFIX)/bin $(VENUE:rialto%=$(PRODUCTION)%) $(PRODUCTION)-bench $(PRODUCTION)-checker

cluster: setup-aeron setup-lab ## build, then three nodes over DPDK and Aeron whose leader fails in four ways; KILLS=3
	@rm -rf target/cluster
	@$(TRIAL) --features aeron --bin rialto
	@$(RIALTO) cluster drill --backend $(BACKEND) --transport aeron --aeron-feed --election-ms auto \
		--kills $(KILLS) --dir target/cluster

soak: setup-test setup-lab ## build, then a whole venue under all faults, checked against its log; MINUTES=30 SEED=7 BACKEND=dpdk
	@rm -rf target/soak
	@$(BUILD) --features aeron --bins
	@$(RIALTO)-checker target/soak --timed --minutes $(MINUTES) --python .python/bin/python \
		$(if $(SEED),--seed $(SEED)) $(if $(RELEASED),--released $(RELEASED)) $(if $(filter dpdk,$(BACKEND)),--dpdk-aeron)

bench: setup-bench ## make the production build, then the headline figures, and the other benchmarks; PGO=yes
	@hwconfig/dist.sh --may-lack pgo --may-lack aeron
	@$(PRODUCTION) bench headline --quick --transport multicast
	@$(PRODUCTION) bench all --quick

check: ## in minutes: format, lints, unit tests of what changed, golden tests, structure
	@.ci/check.sh

test: ## the exchange itself: core crates, a trade over DPDK, failovers
	@.ci/test.sh

test-all: test ## and all else that a change must pass; installs Chromium, PostgreSQL, QuickFIX and more
	@.ci/test-all.sh

test-long: ## slow tests, new seeds, fuzzing, upgrades from releases, the package; PARTS="fuzz seeds"
	@.ci/test-long.sh $(PARTS)

surface: setup-aeron setup-test ## rewrite the lists of options, keys, routes, views and Python names in tests/surface
	@cargo test --workspace --features aeron --locked --no-run --quiet
	@tests/surface/check.py --write

dist: setup-aeron ## the production build in target/dist: with Aeron, link-time and profile-guided optimisation; PGO=yes
	@hwconfig/dist.sh

deb: setup-deb ## a Debian package of the production build, in target/debian, tried in a tree of its own; PGO=yes
	@hwconfig/deb.sh

setup: ## system packages and tool chain, where missing
	@hwconfig/setup.sh

# And a trial of the private network, so that a missing permission is named before the build.
setup-lab:
	@hwconfig/setup.sh lab

# And CMake, which builds Aeron's media driver.
setup-aeron:
	@hwconfig/setup.sh aeron

# And the tools that pack the Debian package and find its dependencies.
setup-deb:
	@hwconfig/setup.sh deb

# And wrk, with which `rialto bench api` asks the web server for books.
setup-bench:
	@hwconfig/setup.sh bench

# And programs of others, which the tests set against ours.
setup-test:
	@hwconfig/setup.sh test
