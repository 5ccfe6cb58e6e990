# Builds the image from source using only Docker: docker build -f deploy/image/Dockerfile -t quorlite .
# This image is for your own use. To distribute an image, use the smaller one from scripts/package, which contains the
# license notices.
FROM rust:1.100-bookworm AS build
WORKDIR /source
COPY . .
RUN cargo build --locked --release --package quorlited --package quorlite \
 && mkdir /built \
 && cp target/release/quorlited target/release/quorlite /built \
 && strip /built/*

FROM debian:bookworm-slim
# The commands of the packaged image (scripts/lib/image.py). BusyBox provides those that Debian's slim image lacks.
ARG BUSYBOX_COMMANDS="awk base64 cat chmod chown clear cp cut date dd df diff dirname du echo env expr false find free \
    grep gunzip gzip head hexdump hostname id ip kill less ln ls mkdir mktemp more mv nc netstat nslookup pgrep pidof \
    ping printf ps pwd rm rmdir sed sh sleep sort stat sync tail tar tee test time timeout top touch tr true tty uname \
    uniq vi watch wc wget which whoami xargs"
RUN apt-get update \
 && apt-get install --yes --no-install-recommends busybox ca-certificates tzdata \
 && rm -rf /var/lib/apt/lists/* \
 && for name in $BUSYBOX_COMMANDS; do [ -e "/usr/bin/$name" ] || ln -s /bin/busybox "/usr/bin/$name"; done \
 && useradd --uid 1000 --home-dir /tmp --shell /bin/sh quorlite \
 && install --directory --owner quorlite --group quorlite /rqlite /rqlite/file /rqlite/file/data /backups \
 && chmod 0750 /rqlite/file/data
COPY --from=build /built/ /usr/bin/
COPY deploy/image/docker-entrypoint.sh deploy/image/healthcheck /usr/bin/
RUN cd /usr/bin && ln -s quorlited rqlited && ln -s quorlite rqlite && ln -s quorlite rqbench
USER 1000:1000
VOLUME /rqlite/file
EXPOSE 4001 4002
HEALTHCHECK --interval=10s --timeout=10s CMD ["healthcheck"]
ENTRYPOINT ["docker-entrypoint.sh"]
CMD ["run"]
