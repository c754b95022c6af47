# The recipe for PyInstaller. build.py runs it. Only Linux was tried, not macOS or Windows.
import runpy
import sys
from importlib.metadata import distributions
from pathlib import Path

from PyInstaller.utils.hooks import collect_data_files, collect_submodules, copy_metadata

SOURCE = Path(SPECPATH).parent / "src"
#: Packages that load their modules by name, or read files beside them.
LOADED_BY_NAME = ["uvicorn", "websockets", "wsgidav", "dask", "distributed", "dns", "msgspec", "markdown_it", "rich", "anyio",
                  "zeroconf", "pyfastcdc"]
#: Programs of pages and tasks of Dask may use all of the standard library, except for these parts.
UNUSED = ["tkinter", "turtle", "turtledemo", "idlelib", "ensurepip", "venv", "pydoc_data",
          "antigravity", "this", "test", "readline", "_dbm", "_gdbm"]  # the last three need libraries under the GPL or alike
#: Some libraries import these if they are there, and work without them.
OPTIONAL = ["pytest", "_pytest", "setuptools", "pkg_resources", "pip", "PyInstaller", "IPython", "zstandard._cffi"]


def own_modules():
    """All modules of zyre. Most are loaded by name, and the folders of pages are no packages."""
    for path in (SOURCE / "zyre").rglob("*.py"):
        yield ".".join(path.relative_to(SOURCE).with_suffix("").parts).removesuffix(".__init__")


def own_files():
    for path in (SOURCE / "zyre").rglob("*"):
        if path.is_file() and path.suffix not in (".py", ".pyc"):
            yield str(path), str(path.parent.relative_to(SOURCE))


def is_needed(module):
    return not {"tests", "utils_test", "pytest_resourceleaks", "samples"} & {*module.split(".")}


modules = [*own_modules(), *(name for name in sys.stdlib_module_names if name[0] != "_" and name not in UNUSED)]
files = [*own_files()]
for package in LOADED_BY_NAME:
    modules += collect_submodules(package, filter=is_needed, on_error="ignore")
    files += collect_data_files(package, excludes=["**/tests/**"])
for package in distributions():
    if not package.name.startswith(("pip", "setuptools", "pyinstaller", "altgraph")):
        files += copy_metadata(package.name)  # versions, entry points and licences


def write_licences(entries):
    """Write the licences of all collected files, and return the entry of that text."""
    # zyre's licence comes with its metadata. The work folder has only an archive of Python's modules.
    own = (str(SOURCE), SPECPATH, workpath)
    # Links have a relative source, and packages without a file have none.
    sources = [source for _, source, _ in entries if Path(source or "").is_absolute() and not source.startswith(own)]
    path = Path(workpath, "LICENSES.txt")
    path.write_text(runpy.run_path(str(Path(SPECPATH, "licences.py")))["licences_of"](sources), "utf-8")
    return path.name, str(path), "DATA"


analysis = Analysis(
    ["start.py"],
    pathex=[str(SOURCE)],
    hiddenimports=modules,
    datas=files,
    excludes=UNUSED + OPTIONAL,
    module_collection_mode={"zeroconf": "py"},  # its LGPL asks that users get the source, and can replace it
    hooksconfig={"matplotlib": {"backends": ["Agg", "SVG"]}},
)
analysis.datas = [entry for entry in analysis.datas if not entry[0].endswith("direct_url.json")]  # the builder's paths
# This hook would let matplotlib search all fonts at each start. It is meant for folders that are unpacked each time.
analysis.scripts = [entry for entry in analysis.scripts if sys.platform == "win32" or entry[0] != "pyi_rth_mplconfig"]
analysis.scripts = [entry for entry in analysis.scripts if entry[0] != "pyi_rth_zyre"]  # start.py does more
without_x265 = runpy.run_path(str(Path(SPECPATH, "without_x265.py")))["without_x265"]
analysis.binaries = without_x265(analysis.binaries, Path(workpath))
analysis.datas.append(write_licences([*analysis.scripts, *analysis.pure, *analysis.binaries, *analysis.datas]))
archive = PYZ(analysis.pure)
if sys.platform == "win32":  # it has no shell that could unpack the folder once
    EXE(archive, analysis.scripts, analysis.binaries, analysis.datas, name="zyre", upx=False)
else:
    program = EXE(archive, analysis.scripts, exclude_binaries=True, name="zyre", upx=False)
    COLLECT(program, analysis.binaries, analysis.datas, name="zyre", upx=False)
