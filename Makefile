# The commands of the workbook. "make help" lists them.

STAGES  := $(patsubst %/,%,$(sort $(wildcard stage[0-7]-*/)))
NUMBERS := $(foreach s,$(STAGES),$(patsubst stage%,%,$(firstword $(subst -, ,$(s)))))

ifneq ($(strip $(STAGE)),)
ifeq ($(filter $(NUMBERS),$(STAGE)),)
$(error there is no stage "$(STAGE)"; STAGE is one of: $(NUMBERS))
endif
ONE := $(filter stage$(STAGE)-%,$(STAGES))
endif

# Without STAGE, RUN is the last stage, and PACKAGES are those of all stages.
RUN      := $(or $(ONE),$(lastword $(STAGES)))
PACKAGES := $(if $(ONE),./$(ONE)/...,./...)
ONLY     := $(if $(ONE),--stage $(STAGE))

# Fewer garbage collections make the tests faster by a third.
TEST := GOGC=400 go test

FUZZTIME ?= 30s

# The engine is a module of its own, so that its libraries don't become the stages'.
ENGINEBIN := $(CURDIR)/.tools/engine

.DEFAULT_GOAL := help
.PHONY: help run engine test race soak matrix bug bugs learn modelcheck lint book site browser fuzz bench diff carry

$(if $(SCALE),,bench) $(if $(ENGINE),run matrix): engine

help: ## list the commands
	@awk -F ' ## ' '/^[a-z]+:.* ## /{split($$1, t, ":"); printf "  make %-10s %s\n", t[1], $$2}' Makefile
	@echo
	@echo "  STAGE is one of $(NUMBERS). What's in brackets is optional."

run: ## [STAGE=n] [ENGINE=etcd-raft] [BIN=./mynode] start a cluster, with a prompt and a live page; without STAGE, the last stage; BIN: with your own program as the nodes
ifdef ENGINE
	@trap 'exit 0' INT; go run ./$(filter stage5-%,$(STAGES)) lab -bin $(ENGINEBIN) -flags '-engine $(ENGINE)'
else
	@trap 'exit 0' INT; go run ./$(RUN) $(if $(BIN),lab -bin '$(BIN)') # Ctrl-C isn't an error
endif

engine: ## [TESTS=1] build a node that uses a production library, etcd's raft or HashiCorp's, and test it
	@cd common/engine && go build -o $(ENGINEBIN) . $(if $(TESTS),&& go vet . && $(TEST) .)

test: ## [STAGE=n] run the tests of one stage, or all
	@$(TEST) -cpu 1 $(PACKAGES) # one CPU for each package, because several are tested at the same time

race: ## [STAGE=n] run the tests with the race detector
	@$(TEST) -race $(PACKAGES)

soak: ## STAGE=n run the tests of a stage many times, and long ones; takes an hour
	$(call need,STAGE)
	$(TEST) -count=30 -timeout=60m $(PACKAGES)
	$(TEST) -count=10 -timeout=60m -race $(PACKAGES)
	@echo "$(TEST) -count=10 -timeout=60m $(PACKAGES), with a busy loop on every CPU"
	@busy=; trap 'kill $$busy' EXIT; trap 'exit 130' INT TERM; \
	for i in $$(seq $$(getconf _NPROCESSORS_ONLN)); do sh -c 'while :; do :; done' & busy="$$busy $$!"; done; \
	$(TEST) -count=10 -timeout=60m $(PACKAGES)
	@echo "make matrix STAGE=$(STAGE), 10 times"
	@for i in 1 2 3 4 5 6 7 8 9 10; do go run ./common/cmd/workbook matrix $(ONLY) || exit 1; done
	RAFT_SOAK=1 $(TEST) -count=1 -timeout=60m -v -run '^TestSoak_' $(PACKAGES)
	go run ./common/cmd/workbook learn $(ONLY) --check 1000

matrix: ## [STAGE=n] [ENGINE=1] [BIN=./mynode] play each scene in each stage, and print which ones fail; ENGINE: also on etcd's raft
	@go run ./common/cmd/workbook matrix $(ONLY) $(if $(ENGINE),--engine $(ENGINEBIN)) $(if $(BIN),--bin '$(BIN)')

bug: ## [NAME=bug] [STAGE=n] [KEEP=1] show a bug and the tests that fail with it, or list the bugs; KEEP: leave it in your files until UNDO=1
	@go run ./common/cmd/workbook bug $(ONLY) $(if $(KEEP),--keep) $(if $(UNDO),--undo) $(NAME)

bugs: ## [STAGE=n] [PKG=raft] [SAMPLE=1] [CHECK=1] check that the tests catch each bug; SAMPLE: only the paper's rules, each in the first stage that has it; CHECK: only check that the bugs apply
	@go run ./common/cmd/workbook bugs $(ONLY) $(if $(PKG),--pkg $(PKG)) $(if $(SAMPLE),--sample) $(if $(CHECK),--check)

learn: ## [STAGE=n] write the stage's functions yourself, one by one, in mine/
	@trap 'exit 0' INT; go run ./common/cmd/workbook learn $(ONLY)

modelcheck: ## [STAGE=n] explore every order of events in a small cluster, with known bugs and without
	@go run ./common/cmd/workbook modelcheck $(ONLY)

lint: ## check formatting, vet, staticcheck, the steps and borders of the stages, and the build for macOS
	@files=$$("$$(go env GOROOT)/bin/gofmt" -l common stage*) && { test -z "$$files" || { echo "not formatted (gofmt -w):"; echo "$$files"; exit 1; }; }
	@go vet ./...
	@go tool -modfile=.tools/go.mod staticcheck ./...
	@go run ./common/cmd/workbook check
	@GOOS=darwin go vet ./...
	@GOOS=darwin go build ./...

book: ## [STAGE=n] [UPDATE=1] check the code, commands, links and names in the chapters; UPDATE: replace output that has changed
	@go run ./common/cmd/workbook book $(ONLY) $(if $(UPDATE),--update)

site: ## write a page with a simulated cluster to .site/, for any host of static files
	@go run ./common/cmd/site .site

browser: ## test the pages in Chromium, which must be installed
	@cd common/web/browser && go test -count=1 ./...

fuzz: ## [STAGE=n] [FUZZTIME=30s] run each fuzz test for a while
	@set -e; for package in $$(go list $(PACKAGES)); do \
		for test in $$(go test -list '^Fuzz' $$package | grep '^Fuzz' || true); do \
			echo "$$package $$test"; \
			go test -run '^$$' -fuzz "^$$test\$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 1s $$package; \
		done; \
	done

bench: ## [STAGE=n] [SCALE=1] measure all stages, or one, beside etcd's raft and HashiCorp's; SCALE: how the last stage's costs grow
	@go run ./common/cmd/bench $(ONLY) $(if $(SCALE),--scale,--engine '$(ENGINEBIN)')

diff: ## [FROM=n TO=m] [TESTS=1] [FILE=path] show the code that a step changes, in reading order; or a table of all steps
	@go run ./common/cmd/workbook diff $(if $(FROM),--from '$(FROM)') $(if $(TO),--to '$(TO)') $(if $(TESTS),--tests) $(if $(FILE),--file '$(FILE)')

carry: ## FILE=path FROM=n [BASE=revision] merge a change to a file of one stage into all later stages
	$(call need,FILE)
	$(call need,FROM)
	@go run ./common/cmd/workbook carry --file '$(FILE)' --from '$(FROM)' $(if $(BASE),--base '$(BASE)')

# need stops, unless the variable is set.
need = $(if $($(1)),,$(error say which: make $@ $(1)=...))
