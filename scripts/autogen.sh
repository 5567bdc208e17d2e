#!/bin/bash
# Mirrors the sources into .build/tree and makes `configure` there.
#
# autoconf and automake write configure, aclocal.m4, autom4te.cache and Makefile.in beside configure.ac,
# and make, looking for targets along VPATH, would take src/bulkheadd (a link to one build) for up to
# date in another. Both are avoided by building from a mirror: real folders with one relative link per
# source file, so that the source tree itself only ever holds what git holds. Edits show through the
# links at once; this script adds links for new files and drops those of removed ones.
set -eu

root=$(cd "$(dirname "$(readlink -f "$0")")/.." && pwd)
cd "$root"
tree=.build/tree
must_regenerate=0

if [[ -e config.status ]]; then
  echo "autogen: this tree was configured by hand; run 'make distclean' here first" >&2
  exit 1
fi

mkdir -p "$tree"

# A removed build file leaves rules behind that name it.
while IFS= read -r dead; do
  case $dead in *.mk | *.m4 | *.am | *.ac | */build-aux/*) must_regenerate=1 ;; esac
  rm "$dead"
done < <(find "$tree" -xtype l)

while IFS= read -r file; do
  if [[ ! -e $tree/$file ]]; then
    slashes=${file//[!\/]/}
    mkdir -p "$(dirname "$tree/$file")"
    ln -s "../../${slashes//\//../}$file" "$tree/$file"
  fi
done < <(find configure.ac Makefile.am README.md LICENSE CHANGELOG.md CONTRIBUTING.md .clang-format .clang-format-ignore .clang-tidy .dockerignore .editorconfig \
  conf docs include m4 scripts src tests \
  \( -name __pycache__ -o -name .pytest_cache -o -path scripts/build-aux \) -prune -o \
  -type f ! -name '*.pyc' ! -path 'include/bulkhead/config.h*' ! -path include/bulkhead/stamp-h1 -print)

for made in configure Makefile.in include/bulkhead/config.h.in; do
  [[ -e $tree/$made ]] || must_regenerate=1
done
# make's own rules keep these up to date, but only from a tree whose configure succeeded once.
if ((must_regenerate)) || [[ -n $(find configure.ac m4 -newer "$tree/configure" -print -quit) ]]; then
  # automake reports each helper script it installs; that is news only if something goes wrong.
  if ! autoreconf --install "$tree" >.build/autoreconf.out 2>&1; then
    cat .build/autoreconf.out >&2
    rm -f "$tree/configure"
    exit 1
  fi
fi
