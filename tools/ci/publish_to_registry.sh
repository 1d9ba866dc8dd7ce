#!/usr/bin/env bash
# Pushes the tested images and the chart from dist/ to the repository's container registry.
source "$(dirname "$0")/common.sh"

for client in docker "helm registry"; do
  $client login "$registry" --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
done

images=()
for architecture in amd64 arm64; do
  docker load --input "dist/image-$architecture.tar"
  docker push "$image:$version-$architecture"
  images+=("$image:$version-$architecture")
done
tags=(--tag "$image:$version")
[[ $version == *rc* ]] || tags+=(--tag "$image:latest")
docker buildx imagetools create "${tags[@]}" "${images[@]}"

helm push "dist/tocsin-$chart_version.tgz" "$charts"
