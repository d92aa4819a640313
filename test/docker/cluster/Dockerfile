# A host of the test cluster: ZooKeeper, and what Mesos needs. It has neither Node.js nor etcd. Mesos is mounted.
ARG BASE_IMAGE
FROM ${BASE_IMAGE}
RUN apt-get update \
 && apt-get install --yes --no-install-recommends \
      zookeeper curl libsvn1 libapr1 libarchive13 libsasl2-2 procps socat tini
# Mesos stacks the layers of an image with overlayfs, which does not work on top of another overlayfs.
VOLUME /var/lib/mesos
ENTRYPOINT ["tini", "--"]
