# Stands in for node:24-bookworm-slim without a registry. Like that image, it has Node.js and npm in /usr/local, a user
# `node` and an entry point of its own, and it lacks ca-certificates, curl and git.
ARG BASE_IMAGE
FROM ${BASE_IMAGE}
COPY . /
RUN useradd --uid 1000 --create-home node \
 && printf '#!/bin/sh\nexec "$@"\n' >/usr/local/bin/docker-entrypoint.sh \
 && chmod 755 /usr/local/bin/docker-entrypoint.sh
ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
ARG AUTHORITY
ENV NODE_EXTRA_CA_CERTS=${AUTHORITY}
ENTRYPOINT ["docker-entrypoint.sh"]
CMD ["node"]
