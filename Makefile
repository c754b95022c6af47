# Two commands do everything on a fresh machine: `make demo` and `make test`.
# Nothing is installed outside this folder: the virtual environment is .venv.

PYTHON ?= python3
VENV   ?= .venv
BIN    := $(VENV)/bin

# Packages for tests are installed with --no-compile, which halves the time. Python compiles the used modules, once.
unexport PYTHONDONTWRITEBYTECODE

.PHONY: demo test release version program program-check newest-dask docs npm install-check newest-python wheels gate-tests lab full windows arm test-peers lint types check bench scale swarm presence order fuzz clean help python-version node-version

help:
	@echo "make demo    four nodes find each other on this machine, and one dies"
	@echo "make test    the quick tests, in a few minutes"
	@echo "make release  builds and checks all that users get, in dist/VERSION (PARTS='requirements wheel source npm board program java c')"
	@echo "make version  copies the number in src/zyre/version.py to the npm package and the files for boards, Java and C"
	@echo "make program  dist/zyre: the command in one file, for computers without Python"
	@echo "make gate-tests  the quick tests and the most valuable slow ones, as .ci/run runs them"
	@echo "make lab     tests with browsers, foreign peers and networks with faults (Linux)"
	@echo "make full    lab and the long runs: chaos, large clusters, the one file, further systems (PARTS='core web')"
	@echo "make windows  the quick tests with Python for Windows under Wine, and its talks with Linux"
	@echo "make arm     Debian for arm64 and armhf under qemu: installation, wire formats, stores, and talks with x86"
	@echo "make docs    the documentation as a web site with a search, in build/site"
	@echo "make npm     zyre.js as a package for Node.js, Deno and Bun, in dist"
	@echo "make install-check  wheel, source package, clone and git URL, with each supported Python that is here"
	@echo "make newest-python  README's lines and examples with the newest Python of conda-forge (needs micromamba)"
	@echo "make wheels  asks pip whether each requirement has a wheel for each supported computer"
	@echo "make program-check  builds dist/zyre, and tests it"
	@echo "make check   lint and types, of Python and JavaScript (needs Node.js 26 and npm)"
	@echo "make bench   how fast, beside libzyre, pyre, zenoh and pyzmq; then on a model of Wi-Fi (BENCH=--quick)"
	@echo "make scale   a thousand simulated nodes for a minute, and a hundred for an hour"
	@echo "make swarm   ten thousand simulated networks with random faults (SEEDS=0:10000)"
	@echo "make presence  fifty nodes on a bad network: no running node may be reported as gone (LIVES=0:20)"
	@echo "make order   event logs with agreed order: random histories, and all short ones (HISTORIES='0 10000')"
	@echo "make fuzz    garbage for every decoder (SECONDS=60 each)"

# Runs the code of this clone. If zyre is installed already, as after `pip install .`, nothing is installed.
demo:
	@for python in $(BIN)/python $(PYTHON); do \
		if $$python -c 'import zyre_command' 2>/dev/null; then \
			PYTHONPATH="$(CURDIR)/src" exec $$python -m zyre demo; \
		fi; \
	done; \
	rm -f $(VENV)/.run && $(MAKE) --no-print-directory $(VENV)/.run && $(BIN)/zyre demo

release: newest-dask
	$(BIN)/python -m release $(PARTS)

version: | python-version
	$(PYTHON) -m release.version

program: | python-version
	$(PYTHON) program/build.py

# ZYRE_TEST_PROGRAM lets the file run the commands of any test; PROGRAM_TESTS=tests/pages tries all ready pages with it.
PROGRAM_TESTS ?= tests/program
program-check: program newest-dask
	ZYRE_TEST_PROGRAM=dist/zyre $(PYTEST) $(PROGRAM_TESTS)

# The one file is built with the newest Dask, and a test's client must have the same version as its scheduler.
newest-dask: $(VENV)/.test
	$(BIN)/python -m pip install -q --disable-pip-version-check --upgrade distributed

# Five processes, because tests mostly wait, each with a private network of its own. WORKERS=0 runs the tests in pytest's
# own process, for a debugger.
WORKERS ?= 5
PYTEST = $(BIN)/python -m pytest -n $(WORKERS) --dist worksteal

test: $(VENV)/.compiled
	$(PYTEST) -m "not slow"

# Compiles the tests once, in two halves at the same time. In a new clone, each process would spend 15 s on that.
$(VENV)/.compiled: $(VENV)/.test
	@for half in '[a-e]' '[!a-e]'; do $(BIN)/python -m pytest --collect-only --ignore-glob "tests/$$half*" >/dev/null & done; wait
	@touch $@

docs: $(VENV)/.docs
	$(BIN)/python docs/site/build.py

# The JavaScript module as a package for Node.js, Deno and Bun.
npm: $(VENV)/.run
	mkdir -p dist
	file=$$($(BIN)/zyre npm) && mv -v "$$file" "dist/$${file%-*}.tgz"

# Builds and installs the package as users do, with every Python that is here.
install-check: $(VENV)/.test
	$(BIN)/python -m tests.installation

newest-python: $(VENV)/.test
	$(BIN)/python -m tests.installation.newest_python

wheels: $(VENV)/.test
	$(BIN)/python -m tests.installation.wheels

# Tests run in private networks, so their foreign peers are installed before.
test-peers: $(VENV)/.dev
	@-$(MAKE) -s node_modules/.installed
	@-$(BIN)/python -m tests.peers.zyrejs_setup & \
		$(BIN)/python -m tests.web.npm_setup & \
		$(BIN)/python -m tests.pages.hosting.nmcli_setup & \
		$(BIN)/python -m tests.pages.door.firewalls_setup & \
		$(BIN)/python -m tests.devices.boards; $(BIN)/python -m tests.systems.pythons.setup; wait

# The quick tests and the slow ones of tests/full/gate.py, in one run, because collecting them takes a minute.
gate-tests: $(VENV)/.compiled test-peers
	$(PYTEST) -p tests.full.gate

lab: $(VENV)/.compiled test-peers
	$(PYTEST) -m "slow and not full"

# All tests that `make test` leaves out, in the parts of tests/full/parts.py.
PARTS ?=
full: $(VENV)/.compiled test-peers
	@WORKERS=$(WORKERS) $(BIN)/python -m tests.full $(PARTS)

# `arm` needs apt, but installs nothing on this machine: qemu and the two systems go into .cache.
# `windows` needs Wine and micromamba, and says how to get them. Python for Windows and its packages go into .cache.
arm windows: $(VENV)/.test
	@WORKERS=$(WORKERS) $(BIN)/python -m tests.full $@

lint: $(VENV)/.dev node_modules/.installed
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .
	$(BIN)/python -m tests.house.browser_code lint

types: $(VENV)/.dev node_modules/.installed
	$(BIN)/python -m tests.house.browser_code types
	$(BIN)/mypy

check: lint types

BENCH ?=
bench: $(VENV)/.bench
	$(BIN)/python -m bench $(BENCH)
	$(if $(filter --only% --contestant% --help,$(BENCH)),,$(BIN)/python -m bench.air $(filter --quick,$(BENCH)))
	$(if $(filter --only% --contestant% --help,$(BENCH)),,$(BIN)/python -m bench.everyday $(if $(filter --quick,$(BENCH)),--rounds 1))

scale: $(VENV)/.run
	$(BIN)/python -m bench.sim --nodes 1000 --seconds 60
	$(BIN)/python -m bench.sim --nodes 100 --seconds 3600

SEEDS ?= 0:10000
swarm: $(VENV)/.run
	$(BIN)/python -m zyre.sim.swarm --seeds $(SEEDS) --jobs 2 --keep tests/scenarios

LIVES ?= 0:20
presence: $(VENV)/.test
	$(BIN)/python -m tests.sim.liveness --seeds $(LIVES)

HISTORIES ?= 0 10000
order: $(VENV)/.test
	$(BIN)/python -m tests.support.histories agreed $(HISTORIES)
	$(BIN)/python -m tests.eventlog.exhaustive --elections 1 --records 1
	$(BIN)/python -m tests.eventlog.exhaustive --elections 2 --records 2 --crashes 1 --led --most 1000000
	$(BIN)/python -m tests.eventlog.exhaustive_founding --losses 2 --restarts 1 --most 300000

SECONDS ?= 60
fuzz: $(VENV)/.fuzz
	$(BIN)/python -m tests.fuzz --seconds $(SECONDS)
	$(BIN)/python -m tests.fuzz.live --count 1000000

clean:
	rm -rf $(VENV) .cache build dist node_modules

python-version:
	@$(PYTHON) -c 'import sys; sys.exit(sys.version_info < (3, 14))' || \
		{ echo "zyre needs Python 3.14 or newer: see docs/guides/install.md. Say which with: make PYTHON=/path/to/python3.14"; exit 1; }

node-version:
	@command -v npm >/dev/null && node -e 'process.exit(+(parseInt(process.versions.node) < 26))' || \
		{ echo "The checks of JavaScript need Node.js 26 or newer, and npm. Debian's are too old: see https://nodejs.org/en/download"; exit 1; }

node_modules/.installed: package.json package-lock.json | node-version
	npm ci --include=dev --ignore-scripts --no-audit --no-fund --no-update-notifier
	@touch $@

$(BIN)/python: | python-version
	$(PYTHON) -m venv $(VENV)

$(VENV)/.run: pyproject.toml | $(BIN)/python
	$(BIN)/python -m pip install -q --disable-pip-version-check -e .
	@touch $@

$(VENV)/.test: pyproject.toml | $(BIN)/python
	$(BIN)/python -m pip install -q --disable-pip-version-check --no-compile -e '.[test]'
	@touch $@ $(VENV)/.run

$(VENV)/.dev: pyproject.toml | $(BIN)/python
	$(BIN)/python -m pip install -q --disable-pip-version-check --no-compile -e '.[dev]'
	@touch $@ $(VENV)/.test $(VENV)/.run

$(VENV)/.docs: pyproject.toml | $(BIN)/python
	$(BIN)/python -m pip install -q --disable-pip-version-check -e '.[docs]'
	@touch $@ $(VENV)/.run

$(VENV)/.bench: pyproject.toml | $(BIN)/python
	$(BIN)/python -m pip install -q --disable-pip-version-check -e '.[bench]'
	@touch $@ $(VENV)/.run

$(VENV)/.fuzz: pyproject.toml $(VENV)/.test
	$(BIN)/python -m pip install -q --disable-pip-version-check -e '.[fuzz]'
	@touch $@
