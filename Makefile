# The commands of the workbook. "make help" lists them.
#
# The comment after a command's name is its help, and also declares its options. [NAME=1] is a switch, and an option
# without brackets is required. Keep this file within GNU Make 3.81, which is what macOS has.

.DEFAULT_GOAL := help

### For readers

run: ## [STAGE=n] [BUG=name] [PORT=n] [BIN=./mynode] [ENGINE=etcd-raft] ## start a cluster, with a prompt and a live page
	@$(if $(call option,ENGINE),$(build_engine))
	@$(interactive) $(lab) $(call flag,port,PORT) $(nodes)

read: ## [PAGE=path] [PORT=n] ## read the workbook in a browser, with figures, a playground and puzzles
	@$(own_temp) $(interactive) $(site) read $(call flag,page,PAGE) $(call flag,port,PORT)

diff: ## [STAGE=n] [PART=n] [FROM=n] [TO=n] [FILE=path] [TESTS=1] ## show what a stage changes, one idea at a time
	@$(workbook) diff $(only) $(call flag,part,PART) $(call flag,from,FROM) $(call flag,to,TO) \
		$(call flag,file,FILE) $(call switch,tests,TESTS)

watch: ## [NAME=figure-8-d] [STAGE=n] ## step through a figure or a scene in the browser; without NAME, list them
	@$(workbook) watch $(only) -- $(call quoted,NAME)

# Each package gets one CPU, because several are tested at the same time.
test: ## [STAGE=n] [BUG=name] ## run the tests
	@$(if $(bug),$(workbook) test $(only) $(bug),$(go_test) -cpu 1 $(packages))

learn: ## [STAGE=n] [EX=name] ## write the main functions yourself, in mine/; EX=raft: write all of Raft
	@$(interactive) $(workbook) learn $(only) -- $(call quoted,EX)

bug: ## [STAGE=n] [NAME=bug] ## break a rule and see which tests fail; without NAME, list the bugs
	@$(workbook) bug $(only) -- $(call quoted,NAME)

matrix: ## [STAGE=n] [BIN=./mynode] [ENGINE=etcd-raft] [REAL=1] ## show which failures each stage survives
	@$(if $(call option,ENGINE),$(build_engine))
	@$(workbook) matrix $(only) $(call switch,real,REAL) $(bin) $(if $(call option,ENGINE),--engine=$(engine))

conformance: ## [STAGE=n] [BIN=./mynode] [ENGINE=etcd-raft] ## test the client protocol, from stage 4 on
	@$(clean_up) $(cluster_test) -v $(suite)

modelcheck: ## [STAGE=n] [BUG=name] ## try every order of events in a small cluster
	@$(workbook) modelcheck $(only) $(bug)

bench: ## [STAGE=n] [BASE=revision] [ROUNDS=15] [SCALE=1] ## measure the stages and two libraries; SCALE: growth
	@go tool bench $(only) $(call flag,base,BASE) $(call flag,rounds,ROUNDS) $(call switch,scale,SCALE)

### For authors and teachers

grade: ## [DIR=folder] ## test all steps of a reader's Raft without a prompt, and exit with 0 if they pass
	@$(workbook) grade $(call path_flag,dir,DIR)

carry: ## [FILE=path] [FROM=n] [BASE=revision] ## merge the changes to a stage's files into all later stages
	@$(workbook) carry $(call flag,file,FILE) $(call flag,from,FROM) $(call flag,base,BASE)

lint: ## ## find what an edit has broken: bugs, quotes, exercises, parts, imports, format; run vet and staticcheck
	@status=0; \
	$(workbook) check || status=1; \
	"$$(go env GOROOT)/bin/gofmt" -l common $(stages) | sed 's/$$/ needs gofmt -w/' | grep . && status=1; \
	staticcheck=$$(go tool -modfile=.tools/go.mod -n staticcheck) || exit 1; \
	for module in ./go.mod $$(find ./common -name go.mod); do \
		for check in 'go mod tidy -diff' 'go vet ./...' '"$$staticcheck" ./...'; do \
			(cd "$${module%go.mod}" && eval "$$check") || status=1; \
		done; \
	done; \
	go list -deps $(stages:%=./%) | grep -E '^testing$$|/common/fake/' | sed 's/^/no stage may link /' | grep . && status=1; \
	GOOS=js GOARCH=wasm go vet $(stages:%=./%) ./common/cmd/memlab || status=1; \
	GOOS=js GOARCH=wasm go vet -C common/site ./.../wasm || status=1; \
	exit $$status

book: ## [STAGE=n] [PAGE=path] [UPDATE=1] [SLOW=1] [REAL=1] ## play the pages; UPDATE: replace old output; SLOW: by hand, twice; REAL: on processes
	@$(workbook) book $(only) $(call flag,page,PAGE) $(call switch,update,UPDATE) $(call switch,slow,SLOW) \
		$(call switch,real,REAL)

repeat: ## TIMES=n ## run the labs' checks in virtual time again and again: tests, scenes, matrix and pages
	@$(go_test) -short -timeout=0 $(call flag,count,TIMES) ./common/lab ./common/lab/inmem $(stages:%=./%)
	@$(workbook) matrix $(call flag,times,TIMES)
	@$(workbook) book $(call flag,times,TIMES)

bugs: ## [STAGE=n] [PKG=raft] [SAMPLE=1] [CHECK=1] ## test each bug; SAMPLE: the paper's rules; CHECK: only that they apply
	@$(workbook) bugs $(only) $(call flag,pkg,PKG) $(call switch,sample,SAMPLE) $(call switch,check,CHECK)

exercises: ## [STAGE=n] ## check that each exercise and the project fail when empty, and that two solutions pass
	@$(workbook) exercises $(only)

mistakes: ## [NAME=mistake] ## check that the project's steps catch typical mistakes, and the bugs in stage 5's raft
	@$(workbook) mistakes $(call flag,name,NAME)

race: ## [STAGE=n] ## run the tests with the race detector
	@$(go_test) -race $(packages)

fuzz: ## [STAGE=n] [FUZZTIME=30s] ## run each fuzz test for a while
	@set -e; packages=$$(go list $(packages)); \
	for package in $$packages; do \
		tests=$$(go test -list '^Fuzz' $$package); \
		for test in $$(echo "$$tests" | grep '^Fuzz'); do \
			echo "$$package $$test"; \
			go test -run '^$$' -fuzz "^$$test\$$" -fuzztime $(or $(call quoted,FUZZTIME),30s) \
				-fuzzminimizetime 1s $$package; \
		done; \
	done

soak: ## STAGE=n ## run a stage's tests many times, and the long ones; takes two hours
	$(go_test) -count=30 -timeout=60m $(packages)
	$(go_test) -count=10 -timeout=60m -race $(packages)
	@echo "$(go_test) -count=10 -timeout=60m $(packages), with a busy loop on every CPU"
	@busy=; trap 'kill $$busy' EXIT; trap 'exit 130' INT TERM; \
	for i in $$(seq $$(getconf _NPROCESSORS_ONLN)); do sh -c 'while :; do :; done' & busy="$$busy $$!"; done; \
	$(go_test) -count=10 -timeout=60m $(packages)
	for i in 1 2 3 4 5 6 7 8 9 10; do $(workbook) matrix $(only) || exit 1; done
	RAFT_SOAK=1 $(go_test) -count=1 -timeout=60m -v -run '^TestSoak_' $(packages)
	$(workbook) book --slow

engine: ## [TESTS=1] [RACE=1] ## build the node that runs on production engines; RACE: test with the race detector
	@$(build_engine)
	@$(if $(call on,TESTS)$(call on,RACE),$(clean_up) $(cluster_test) $(call switch,race,RACE) .)

plots: ## ## measure and draw the benchmark's page; takes 20 minutes on an idle machine
	@set -e; dir=$$(mktemp -d); trap 'rm -rf "$$dir"' EXIT; trap 'exit 130' INT TERM HUP; \
	go tool bench --rounds=30 --json="$$dir/servers" > "$$dir/tables"; \
	go tool bench --scale --json="$$dir/scale" >> "$$dir/tables"; \
	go run -C common/internal/bench/plot . ../results "$$dir/servers" "$$dir/scale"; \
	cp "$$dir/tables" common/internal/bench/results/tables.txt

site: ## ## write what "make read" shows to .site/, for any host of static files
	@$(own_temp) trap 'exit 130' INT; $(site) write

page: ## [UPDATE=1] ## check the page's format and types, and test its model; needs npm; UPDATE: format it
	@$(npm_install)
	@$(npm_bin)/prettier --config .ci/prettier.json --log-level warn $(if $(call on,UPDATE),--write,--check) \
		'common/{web,site}/**/*.{js,css,json}'
	@$(npm_bin)/tsc --project common
	@node --test --test-reporter=spec common/web/player/test/*.test.js

browser: ## [SAMPLE=1] [UPDATE=1] [IN=firefox,webkit] ## test the site in Chromium; needs npm; SAMPLE: some pages; UPDATE: draw the diagrams; IN: the evening in these
	@$(npm_install)
	@go test -C common/site -count=1 -timeout=20m -parallel 4 $(call switch,short,SAMPLE) \
		$(if $(call on,UPDATE),./browser -run TestDiagrams -update,\
		$(if $(call option,IN),./browser -run TestOtherBrowsers $(call flag,in,IN),./...))

### Help

help: ## [AUTHORS=1] ## list the commands
	@$(call explain,$(if $(call on,AUTHORS),authors,readers))
	@echo "STAGE is 0 to $(lastword $(numbers)). Brackets mean optional. For authors: make help AUTHORS=1"

hash   := \#
section = awk '/^$(hash)$(hash)/ { inside = /For $1/ } inside && /^[a-z]+: /' Makefile
explain = $(call section,$1) | awk -F ':? *$(hash)+ *' '{ print "make", $$1, $$2; print "   ", $$3 }'

### Options

# Only the command line counts, because shells export names such as NAME and STAGE for their own reasons.
given := $(foreach name,$(.VARIABLES),$(if $(findstring command line,$(origin $(name))),$(name)))

# With the option STAGE=3, "option" is 3, "quoted" is '3', and "flag" is --stage='3'. Without it, they're empty.
option = $(if $(filter $1,$(given)),$(value $1))
quoted = $(if $(call option,$1),'$(subst ','\'',$(value $1))')
flag   = $(if $(call option,$2),--$1=$(call quoted,$2))
on     = $(filter 1,$(call option,$1))
switch = $(if $(call on,$2),--$1)

# Go's settings for other projects don't apply. None of these is empty, because that wouldn't override "go env -w".
host := $(shell GOWORK=off GOTOOLCHAIN=local go env GOHOSTOS GOHOSTARCH)
export GOOS        := $(word 1,$(host))
export GOARCH      := $(word 2,$(host))
export GOFLAGS     := -buildvcs=false $(filter -trimpath,$(GOFLAGS))
export GOWORK      := off
export GO111MODULE := on

# The catalogue has a file for each stage. A directory might be the reader's copy of one.
stages   := $(sort $(patsubst common/course/bugs/%.txt,stage%,$(wildcard common/course/bugs/[0-7]-*.txt)))
numbers  := $(sort $(foreach name,$(stages),$(patsubst stage%,%,$(firstword $(subst -, ,$(name))))))
directory = $(firstword $(filter stage$1-%,$(stages)))
stage    := $(call directory,$(call option,STAGE))
packages := $(patsubst %,./%/...,$(or $(stage),common $(stages)))
only     := $(call flag,stage,STAGE)

# zsh doesn't expand the tilde in BIN=~/mynode.
path_flag = $(subst --$1='~/,--$1="$$HOME"'/,$(call flag,$1,$2))
bin      := $(call path_flag,bin,BIN)

workbook := go tool workbook
site     := go run -C common/site .

# npm keeps a copy of the lock file from which it has installed.
npm_bin     := .ci/node_modules/.bin
npm_install := test .ci/node_modules/.package-lock.json -nt .ci/package-lock.json || \
	npm ci --prefix .ci --ignore-scripts --no-audit --no-fund

# Fewer garbage collections make the tests faster by a third.
go_test := GOGC=400 go test

# These tests mostly wait for clusters. Interrupted, they leave their files behind, so they get a directory for them.
# It stays if a failed test has left a drawing there.
cluster_test := go test -C common/engine -count=1 -parallel 4
clean_up     := TMPDIR=$$(mktemp -d) || exit 1; export TMPDIR; \
	trap 'rmdir "$$TMPDIR" 2> /dev/null' EXIT; trap 'rm -rf "$$TMPDIR"; exit 130' INT TERM HUP;

# Ctrl-C is a normal way to leave.
interactive := trap 'exit 0' INT;

# Go leaves its files behind if it's interrupted while it compiles.
own_temp := TMPDIR=$$(mktemp -d) || exit 1; export TMPDIR; trap 'rm -rf "$$TMPDIR"' EXIT;

# The engine is a module of its own, so that its libraries don't become the stages'. It does what stage 5 does.
engine       := .tools/engine
build_engine := go build -C common/engine -o ../../$(engine) .
ifeq ($(call option,ENGINE),)
default_stage := $(call directory,$(lastword $(numbers)))
nodes         := $(bin)
suite         := ./conformance -args $(only) $(bin)
else
default_stage := $(call directory,5)
nodes         := --bin=$(engine) --flags=$(call flag,engine,ENGINE)
suite         := -run '^TestConformance$$/^$(call option,ENGINE)$$' .
endif

# ENGINE names the engine that runs as the nodes. The lab can't start etcd, and can't cut hashicorp/raft's links, which
# the scenes need.
engines_run         := etcd-raft hashicorp-raft
engines_matrix      := etcd-raft
engines_conformance := etcd-raft hashicorp-raft etcd

# A stage with a bug is built on the side, so the reader's files stay as they are.
bug := $(call flag,bug,BUG)
lab := $(if $(bug),$(workbook) run $(only) $(bug) --,go run ./$(or $(stage),$(default_stage)) lab)

### Mistakes

goals    := $(or $(MAKECMDGOALS),help)
commands := $(shell sed -n 's/^\([a-z]*\): $(hash).*/\1/p' Makefile)
.PHONY: $(commands)

$(foreach name,$(filter-out $(commands),$(goals)),\
	$(error there is no command "$(name)"; options look like STAGE=3, and the commands are: $(commands)))

declared := $(strip $(foreach name,$(goals),$(shell awk -F '$(hash)+' '/^$(name): / { print $$2 }' Makefile)))
usage    := usage: $(strip make $(goals) $(declared))
names_in  = $(foreach text,$1,$(firstword $(subst =, ,$(subst [,,$(text)))))
is_one_of = $(and $(filter 1,$(words <$1>)),$(filter $2,$1))

$(foreach name,$(filter-out GOFLAGS GOTOOLCHAIN $(call names_in,$(declared)),$(given)),\
	$(error there is no option $(name); $(usage)))
$(foreach name,$(call names_in,$(filter-out [%,$(declared))) $(given),\
	$(if $(call option,$(name)),,$(error $(name) needs a value; $(usage))))
$(foreach name,$(filter $(given),$(call names_in,$(filter %=1],$(declared)))),\
	$(if $(call is_one_of,$(value $(name)),0 1),,$(error $(name) is 1 or 0; $(usage))))
$(foreach name,$(filter $(given),STAGE FROM TO),\
	$(if $(call is_one_of,$(value $(name)),$(numbers)),,\
		$(error there is no stage "$(value $(name))"; $(name) is one of: $(numbers))))
$(if $(and $(bug),$(filter BIN ENGINE,$(given))),\
	$(error BUG changes a stage's own program, so leave out BIN and ENGINE))
$(if $(and $(call option,ENGINE),$(filter BIN STAGE,$(given))),\
	$(error ENGINE chooses the program and the stage, so leave out BIN and STAGE))
$(foreach name,$(if $(call option,ENGINE),$(filter run matrix conformance,$(goals))),\
	$(if $(call is_one_of,$(value ENGINE),$(engines_$(name))),,\
		$(error make $(name) has no engine "$(value ENGINE)"; ENGINE is one of: $(engines_$(name)))))
$(if $(and $(filter conformance,$(goals)),$(filter 0 1 2 3,$(call option,STAGE))),\
	$(error the suite needs sessions, which begin in stage 4))
$(if $(and $(filter conformance,$(goals)),$(bin),$(if $(only),,missing)),\
	$(error BIN needs STAGE, which says what your node promises))
