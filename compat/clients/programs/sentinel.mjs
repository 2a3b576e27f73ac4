// Options as docs/reference/direct-connections.md recommends them, for programs that take them.

import { name, nodes, url } from "./protocol.mjs";

// ioredis
export const sentinel = {
  sentinels: nodes,
  name,
  connectTimeout: 500,
  sentinelRetryStrategy: () => 50,
  retryStrategy: () => 50,
  reconnectOnError: (error) => /^(MOVED|CLUSTERDOWN|TRYAGAIN)/.test(error.message),
};

// The arguments of ioredis' constructor.
export const ioredis = (options = {}) => (url ? [url, options] : [{ ...sentinel, ...options }]);

// node-redis
export const nodeRedis = {
  name,
  sentinelRootNodes: nodes,
  scanInterval: 1000,
  maxCommandRediscovers: 100,
  nodeClientOptions: { socket: { connectTimeout: 500, reconnectStrategy: 50 } },
  sentinelClientOptions: { socket: { connectTimeout: 500 } },
};
