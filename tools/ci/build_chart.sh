#!/usr/bin/env bash
# Packs the Helm chart into dist/, with the release's image as its default. Needs Helm.
source "$(dirname "$0")/common.sh"

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
chart=$scratch/tocsin

cp -RL deploy/helm/tocsin "$chart"
sed "s|^  repository: \"\"$|  repository: $image|" deploy/helm/tocsin/values.yaml >"$chart/values.yaml"
echo "sources: [\"$repository\"]" >>"$chart/Chart.yaml"
helm package "$chart" --destination dist

helm template tocsin "dist/tocsin-$chart_version.tgz" --set existingSecret=tocsin |
  grep --fixed-strings "$image:$version"
