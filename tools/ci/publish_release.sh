#!/usr/bin/env bash
# Creates the tag's release page from the notes and the files in dist/.
source "$(dirname "$0")/common.sh"

files=(dist/tocsin/* dist/tocsin-client/* "dist/tocsin-$chart_version.tgz" dist/tocsin.pyz dist/compose.yaml)
sha256sum "${files[@]}" | sed 's|  .*/|  |' >dist/SHA256SUMS

options=(--repo "$repository" --verify-tag --title "Tocsin $version")
[[ $version != *rc* ]] || options+=(--prerelease)
gh release create "v$version" "${options[@]}" --notes-file dist/notes.md "${files[@]}" dist/SHA256SUMS
