# The image for the scheduler and the members; see docs/image.md. Build it in the repository's root:
#
#     docker build --file docker/Dockerfile --tag etcd-mesos .

# Debian 12 or later with Node.js 24 and npm. The build uses no other image.
ARG BASE_IMAGE=node:24-bookworm-slim

FROM ${BASE_IMAGE} AS program
USER 0
WORKDIR /build
COPY .npmrc package.json package-lock.json ./
# Without install scripts, npm does not download a second Node.js.
RUN npm ci --ignore-scripts
COPY LICENSE ./
COPY scripts scripts
COPY src src
COPY docs docs
COPY examples examples
RUN node scripts/build.ts && node scripts/image-files.ts /out
COPY monitoring monitoring
RUN install -D --mode=644 --target-directory=/out/monitoring monitoring/*

FROM ${BASE_IMAGE} AS etcd
USER 0
RUN apt-get update && apt-get install --yes --no-install-recommends ca-certificates golang-go
ARG GOPROXY
ARG GO_VERSION=1.27.3
# Debian's Go is too old for etcd, so it only downloads and verifies a current Go, which is published as a module.
# A module cannot contain executable files or nested go.mod files, so both have to be restored.
RUN toolchain="golang.org/toolchain@v0.0.1-go${GO_VERSION}.linux-$(go env GOARCH)" \
 && go mod download "$toolchain" \
 && mv "$(go env GOMODCACHE)/$toolchain" /opt/go \
 && chmod -R +x /opt/go/bin /opt/go/pkg/tool \
 && find /opt/go -name _go.mod -execdir cp _go.mod go.mod ';'
ENV PATH=/opt/go/bin:$PATH GOTOOLCHAIN=local CGO_ENABLED=0
WORKDIR /build
COPY docker/etcd/go.mod docker/etcd/go.sum ./
RUN go build -trimpath -ldflags='-s -w' -o /out/bin/ tool \
 && mv /out/bin/server /out/bin/etcd \
 && go clean -cache
RUN go list -deps -f '{{with .Module}}{{.Path}} {{.Dir}}{{end}}' tool >modules \
 && echo 'go /opt/go' >>modules \
 && sort -u modules | while read -r name folder; do \
      find "$folder" -maxdepth 1 -type f '(' -iname 'licen[cs]e*' -o -iname 'notice*' -o -iname 'copying*' ')' \
        -exec install -D --mode=644 --target-directory="/out/licenses/$name" '{}' + || exit 1; \
    done
RUN GOBIN=/build go install -trimpath github.com/CycloneDX/cyclonedx-gomod/cmd/cyclonedx-gomod@v1.10.0 \
 && go clean -cache \
 && mkdir /out/bom \
 && for name in etcd etcdctl etcdutl; do \
      ./cyclonedx-gomod bin -json -std -noserial -notimestamp -output "/out/bom/$name.cdx.json" "/out/bin/$name" || exit 1; \
    done

FROM ${BASE_IMAGE}
USER 0
# Fail if the base lacks a required program. Mesos chooses the user, so anyone may write to the working directory.
RUN setpriv --version && flock --version && tar --version && install -d --mode=1777 /var/lib/etcd-mesos
COPY --from=etcd /out /opt/etcd-mesos
COPY --from=program /out /opt/etcd-mesos
ENV PATH=/opt/etcd-mesos/bin:$PATH HOME=/var/lib/etcd-mesos
WORKDIR /var/lib/etcd-mesos
USER 65534:65534
HEALTHCHECK --interval=15s --timeout=10s --start-period=1m \
  CMD ["/opt/etcd-mesos/bin/node", "/opt/etcd-mesos/lib/health-check.js"]
ENTRYPOINT ["/opt/etcd-mesos/bin/node", "/opt/etcd-mesos/lib/etcd-mesos.js"]
CMD ["scheduler"]
ARG BASE_IMAGE
LABEL org.opencontainers.image.title="etcd-mesos" \
      org.opencontainers.image.description="Runs a self-healing etcd cluster on Apache Mesos or DC/OS" \
      org.opencontainers.image.version="0.10.0" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.base.name="${BASE_IMAGE}"
