// Rules for which modules may import which. Type-only imports count too. Cycles are left to knip, which
// finds them in linear time.
const only = (name, from, to) => ({
  name,
  severity: 'error',
  from: { path: from },
  to: { pathNot: to },
});

/** The basic types and helpers in `base`, without the ports and the key-value interface. */
const BASICS = 'base/(?!contention/|env/|kv/)';

/** The layers, from the bottom up. A layer imports nothing from those above it, not even types. */
const LAYERS = [
  'base',
  'storage',
  'cluster',
  'sql',
  'src/app',
  'src/coord',
  'src/testing',
  'bench',
  'src/build',
  'src/bin',
  'test',
];

/** The layers within `sql`, from the bottom up. */
const SQL_LAYERS = [
  'errors',
  'parser',
  'regex',
  'types',
  'rowcodec',
  'functions',
  'extensions',
  'catalog',
  'algebra',
  'binder',
  'compile',
  'routines',
  'optimize',
  'exec',
  'feed',
  'coord',
  'notifications',
  'programs',
  'plan',
  'ddl',
  'pg-catalog',
  'objects',
  'migrations',
  'statistics',
  'restore',
  'sequences',
  'activity',
  'session',
  'login',
  'replication',
  'coord-extension',
  'backup',
  'monitoring',
  'node',
];

/** The map in docs/internals/01-overview.md takes its order from these rules. */
const layered = (folders) =>
  folders.slice(0, -1).map((folder, i) => ({
    name: `layer-${folder.replaceAll('/', '-')}`,
    severity: 'error',
    from: { path: `^${folder}/` },
    to: { path: `^(${folders.slice(i + 1).join('|')})/` },
  }));

module.exports = {
  forbidden: [
    ...layered(LAYERS),
    {
      name: 'bench-is-imported-by-its-command-only',
      severity: 'error',
      from: {
        pathNot:
          '^(bench/|test/|src/bin/(cli/(bench-commands|project-benchmarks)|commands/connect/bench-cluster)\\.ts)',
      },
      to: { path: '^bench/' },
    },
    {
      name: 'rules-are-broken-by-the-simulator-only',
      severity: 'error',
      from: { pathNot: '^(base/sim-hooks/mutant|src/app/sim/mutants)\\.ts' },
      to: { path: '^base/sim-hooks/mutant-state' },
    },
    {
      name: 'probes-are-read-by-the-simulator-only',
      severity: 'error',
      from: { pathNot: '^(base/sim-hooks/probe|src/app/sim/probes)\\.ts' },
      to: { path: '^base/sim-hooks/probe-state' },
    },
    {
      name: 'only-commands-use-the-host',
      severity: 'error',
      from: { path: '^src/', pathNot: '^src/(app/host|bin)/' },
      to: { path: '^src/app/host/' },
    },
    only('base', `^${BASICS}`, `^(${BASICS}|zlib$)`),
    only('coord-client', '^src/coord/', '^src/coord/'),
    only('ports', '^base/env/[^/]+$', `^(${BASICS}|base/env/)`),
    only('kv', '^base/(contention|kv)/', `^(${BASICS}|base/(contention/|env/env\\.ts|kv/))`),
    only(
      'env-node',
      '^base/env/node/',
      `^(${BASICS}|base/env/|node_modules/(pino|@types)|node:|[a-z0-9_/]+$)`,
    ),
    only('raft', '^cluster/raft/', `^(${BASICS}|base/env/env\\.ts|cluster/raft/)`),
    only('cluster', '^cluster/', '^(base/|storage/|cluster/|node_modules/(msgpackr|@types))'),
    {
      name: 'leaders-and-replicas-know-no-gateway',
      severity: 'error',
      from: { path: '^cluster/(leader|replica|store|raft|clock|protocol|transport)/' },
      to: { path: '^cluster/gateway/' },
    },
    {
      name: 'the-protocol-knows-none-of-its-sides',
      severity: 'error',
      from: { path: '^cluster/protocol/' },
      to: { path: '^cluster/(leader|replica|store|raft|clock)/' },
    },
    only(
      'storage',
      '^storage/(?!backup/)',
      `^(${BASICS}|base/env/|base/kv/(keyspace|value-references)\\.ts|storage/|node_modules/(classic-level|@types)|zlib$)`,
    ),
    only(
      'backup-format',
      '^storage/backup/',
      `^(${BASICS}|base/(env/object-store|kv/(backups|keyspace|value-references))\\.ts|storage/backup/|node_modules/@types|crypto$)`,
    ),
    only(
      'backup-jobs',
      '^src/app/backup/',
      '^(base/(?!env/node/)|src/app/backup/|storage/backup/|sql/catalog/store/catalog-keys\\.ts|node_modules/@types|events$)',
    ),
    {
      name: 'one-home-of-classic-level',
      severity: 'error',
      from: { pathNot: '^storage/engine/level-engine\\.ts' },
      to: { path: 'node_modules/classic-level' },
    },
    only(
      'sql',
      '^sql/',
      `^(${BASICS}|base/(contention|kv)/|sql/|node_modules/(chevrotain|@chevrotain|@types|snowball-stemmers|@orama|fflate)|module$|crypto$)`,
    ),
    {
      name: 'sql-takes-only-digests-and-ciphers-from-node',
      severity: 'error',
      from: {
        path: '^sql/',
        pathNot: '^sql/functions/crypto/(digests|block-ciphers|pgp-keys)\\.ts',
      },
      to: { path: '^crypto$' },
    },
    ...layered(SQL_LAYERS.map((layer) => `sql/${layer}`)),
    {
      name: 'leaders-parse-no-statements',
      severity: 'error',
      from: { path: '^sql/programs/' },
      to: { path: '^sql/(parser|binder|optimize|plan)/' },
    },
    {
      name: 'every-sql-folder-has-a-layer',
      severity: 'error',
      from: {},
      to: { path: '^sql/', pathNot: `^sql/(${SQL_LAYERS.join('|')})/` },
    },
    {
      name: 'every-src-folder-has-a-layer',
      severity: 'error',
      from: {},
      to: { path: '^src/', pathNot: `^(${LAYERS.join('|')})/` },
    },
    {
      name: 'only-stemmers-and-compression-are-loaded-late',
      severity: 'error',
      from: {
        path: '^sql/',
        pathNot:
          '^sql/(functions/(search/stemmers|crypto/pgp-messages)|types/collation/weight-tables)\\.ts',
      },
      to: { path: '^module$|node_modules/(snowball-stemmers|@orama)' },
    },
    {
      name: 'one-home-of-chevrotain',
      severity: 'error',
      from: { pathNot: '^sql/parser/' },
      to: { path: 'node_modules/chevrotain' },
    },
    only(
      'pgwire',
      '^src/app/pgwire/',
      `^(${BASICS}|base/env/|base/kv/peer-question\\.ts|src/app/pgwire/|sql/(session|types|errors|catalog/replication)/|sql/(activity/known-session|exec/session-env|exec/spill/byte-spool|notifications/queue-rows)\\.ts)`,
    ),
    {
      name: 'simulation-is-imported-by-its-commands-only',
      severity: 'error',
      from: {
        pathNot:
          '^(src/(app/sim|testing)/|src/bin/commands/sim\\.ts|bench/(round-trips/|machines/|cost/measure\\.ts|layouts/simulated-cluster\\.ts)|test/)',
      },
      to: { path: '^src/app/sim/' },
    },
    only(
      'sim',
      '^src/app/sim/',
      '^(base/(?!env/node/)|src/app/(backup/|check/|client/publisher/|etcd/(services/|etcd-)|node/|sim/|console/[^/]+$)|cluster/|storage/|sql/|[a-z_/]+$|node_modules/@types)',
    ),
    only(
      'import',
      '^src/app/import/',
      '^(base/|src/app/(client|import|terminal)/|sql/parser/print/print\\.ts|node_modules/(saxes|@types|yauzl)|[a-z_/]+$)',
    ),
    only(
      'migrate',
      '^src/app/migrate/',
      '^(base/|src/app/(client|migrate|terminal)/|sql/(errors/|parser/|routines/body-nodes\\.ts|catalog/(replication/lsn|system/server-version)\\.ts)|node_modules/@types|[a-z_/]+$)',
    ),
    only(
      'terminal',
      '^src/app/terminal/',
      `^(${BASICS}|src/app/terminal/|node_modules/(get-east-asian-width|@types)|process$)`,
    ),
    only('page', '^src/app/console/page/', '^(base/|src/app/console/|node_modules/(preact|uplot))'),
    {
      name: 'the-page-runs-in-browsers-only',
      severity: 'error',
      from: { pathNot: '^(src/app/console/page/|test/)' },
      to: { path: '^src/app/console/page/' },
    },
    {
      name: 'testing-takes-only-ports-of-the-simulator',
      severity: 'error',
      from: { path: '^src/testing/' },
      to: {
        path: '^src/app/(sim|check)/',
        pathNot: '^src/app/sim/(world|disk|memory-network|memory-scratch|memory-stores)\\.ts',
      },
    },
    only(
      'client',
      '^src/app/client/',
      '^(base/|src/app/client/|node_modules/pg-protocol|[a-z_/]+$)',
    ),
  ],
  options: {
    doNotFollow: { path: 'node_modules' },
    skipAnalysisNotInRules: true,
    tsPreCompilationDeps: true,
    tsConfig: { fileName: 'tsconfig.json' },
    enhancedResolveOptions: {
      exportsFields: ['exports'],
      conditionNames: ['import', 'require', 'node', 'default', 'types'],
    },
  },
};
