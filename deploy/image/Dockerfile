# Builds the image from source using only Docker: docker build -f deploy/image/Dockerfile -t quorlite .
# This image is for your own use. To distribute an image, use the smaller one from scripts/package, which contains the
# license notices.
FROM rust:1.95-bookworm AS build
WORKDIR /source
COPY . .
RUN cargo build --locked --profile dist --package quorlited --package quorlite \
 && mkdir /built \
 && cp target/dist/quorlited target/dist/quorlite /built

FROM debian:bookworm-slim
RUN apt-get update \
 && apt-get install --yes --no-install-recommends busybox ca-certificates \
 && rm -rf /var/lib/apt/lists/* \
 && useradd --uid 1000 --home-dir /tmp --shell /bin/sh quorlite \
 && install --directory --owner quorlite --group quorlite /rqlite /rqlite/file /rqlite/file/data \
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
