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

/** The layers of `sql`, from the bottom up. A layer imports nothing from those above it, not even types. */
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

const sqlLayers = SQL_LAYERS.slice(0, -1).map((layer, i) => ({
  name: `sql-${layer}-knows-what-is-below`,
  severity: 'error',
  from: { path: `^sql/${layer}/` },
  to: { path: `^sql/(${SQL_LAYERS.slice(i + 1).join('|')})/` },
}));

module.exports = {
  forbidden: [
    {
      name: 'nothing-imports-tests',
      severity: 'error',
      from: { pathNot: '^test/' },
      to: { path: '^test/' },
    },
    {
      name: 'bench-is-imported-by-its-command-only',
      severity: 'error',
      from: {
        pathNot: '^(bench/|test/|src/bin/(cli/bench-commands|commands/connect/bench-cluster)\\.ts)',
      },
      to: { path: '^bench/' },
    },
    {
      name: 'bench-is-below-the-command-line',
      severity: 'error',
      from: { path: '^bench/' },
      to: { path: '^src/bin/' },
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
      name: 'src-is-the-top-layer',
      severity: 'error',
      from: { path: '^(base|sql|storage|cluster)/' },
      to: { path: '^src/' },
    },
    {
      name: 'entry-points-are-on-top',
      severity: 'error',
      from: { path: '^src/app/' },
      to: { path: '^src/(bin|build|coord|testing)/' },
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
      `^(${BASICS}|base/(env/object-store|kv/(backups|keyspace))\\.ts|storage/backup/|node_modules/@types|crypto$)`,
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
      `^(${BASICS}|base/(contention|kv)/|sql/|node_modules/(chevrotain|@chevrotain|@types|snowball-stemmers|@orama|@noble|fflate)|module$)`,
    ),
    ...sqlLayers,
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
