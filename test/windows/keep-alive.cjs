/** Preloaded under Wine 8, where a socket cannot connect if keep-alive is already on. That breaks npm and `fetch`. */
const { Socket } = require('node:net');

// oxlint-disable-next-line typescript/unbound-method -- it is called with its socket
const { setKeepAlive } = Socket.prototype;
Socket.prototype.setKeepAlive = function (...args) {
  if (!this.connecting) return setKeepAlive.apply(this, args);
  return this.once('connect', () => setKeepAlive.apply(this, args));
};
