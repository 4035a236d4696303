FROM node
COPY server.mjs /
CMD ["node", "/server.mjs"]
ARG SITE VERSION
ENV SITE=$SITE VERSION=$VERSION
LABEL serf.service=$SITE:8000/health
