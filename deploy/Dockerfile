# From the repository's root: docker build -f deploy/Dockerfile -t outrider:local .
FROM --platform=$BUILDPLATFORM golang:1.26 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG TARGETOS TARGETARCH
RUN --mount=type=cache,target=/cache \
    GOCACHE=/cache CGO_ENABLED=0 GOOS=$TARGETOS GOARCH=$TARGETARCH \
    go build -trimpath -ldflags='-s -w' -o /out/outrider ./cmd/outrider

# This base provides CA certificates, time zones and /tmp, but no shell.
FROM gcr.io/distroless/static-debian12:nonroot
LABEL org.opencontainers.image.title=Outrider org.opencontainers.image.licenses=Apache-2.0
COPY --from=build /out/outrider /usr/bin/outrider
COPY LICENSE /usr/share/doc/outrider/LICENSE
# Kubernetes can verify runAsNonRoot only for a numeric user.
USER 65532:65532
EXPOSE 9477 9478
ENTRYPOINT ["/usr/bin/outrider"]
CMD ["run", "-c", "/etc/outrider/outrider.yaml"]
