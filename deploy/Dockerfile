# From the repository's root: docker build -f deploy/Dockerfile -t outrider:local .
FROM --platform=$BUILDPLATFORM golang:1.27 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG TARGETOS TARGETARCH
# Default: the version from Git or from a source archive, or else the time of the build.
ARG VERSION
RUN --mount=type=cache,target=/cache \
    if [ ! -d .git ] && grep -q Format internal/buildinfo/archive.txt; then VERSION=${VERSION:-v0.0.1-dev.$(date +%s)}; fi && \
    GOCACHE=/cache CGO_ENABLED=0 GOOS=$TARGETOS GOARCH=$TARGETARCH \
    go build -trimpath -gcflags=github.com/redis/go-redis/v9=-l \
    -ldflags="-s -w -X github.com/outrider-dev/outrider/internal/buildinfo.packaged=$VERSION" \
    -o /out/outrider ./cmd/outrider

# This base provides CA certificates, time zones and /tmp, but no shell.
FROM gcr.io/distroless/static-debian13:nonroot
LABEL org.opencontainers.image.title=Outrider org.opencontainers.image.licenses=Apache-2.0
COPY --from=build /out/outrider /usr/bin/outrider
COPY LICENSE /usr/share/doc/outrider/LICENSE
# Kubernetes can verify runAsNonRoot only for a numeric user.
USER 65532:65532
EXPOSE 9477 9478
ENTRYPOINT ["/usr/bin/outrider"]
CMD ["run", "-c", "/etc/outrider/outrider.yaml"]
