/**
 * Makes the bundle load some libraries with Node's own `require`, even inside the sandbox of a test runner. They are ES
 * modules, at least under jsdom's export conditions, and Jest's `require` cannot load those. Objects that these
 * libraries create belong to another realm, so none of them may reach the user's test.
 */
import type { Plugin } from 'rolldown';

const pattern = /^(chevrotain|msgpackr|@noble\/.+)$/;
const PREFIX = '\0host:';

const plugin: Plugin = {
  name: 'host-libraries',
  resolveId: { filter: { id: pattern }, handler: (name) => PREFIX + name },
  load: {
    filter: { id: /^\0host:/ },
    handler: (id) => `
      const host = require('node:vm').runInThisContext('process').getBuiltinModule('node:module');
      module.exports = host.createRequire(__filename)(${JSON.stringify(id.slice(PREFIX.length))});`,
  },
};

export const hostLibraries = { pattern, plugin };
