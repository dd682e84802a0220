/** The test suites of Python libraries, and the parts of them that use a server. */
import type { Requirements } from '../run/packages.ts';

export interface Suite {
  readonly name: string;
  /** The name of Debian's source package. */
  readonly source: string;
  /** The folder of the source tree from which Python imports the library. */
  readonly library: string;
  /** SQL that prepares the suite's empty database. */
  readonly setup: string;
  /** Returns the arguments of `python`, which runs in the source tree. */
  args(url: string): readonly string[];
}

export const PYTHON: Requirements = {
  name: 'suites',
  from: 'conda-forge',
  packages: words(`python=3.12.15 pytest=8.4.2 pytest-timeout psycopg2 greenlet typing_extensions
    anyio asgiref sqlparse pytz tzdata docutils`),
};

export const DEBIAN_TOOLS: Requirements = {
  name: 'suites',
  from: 'debian',
  packages: ['dpkg-dev', 'libpq5', 'postgresql-15'],
};

const PYTEST = words('-m pytest -p outcomes --cache-clear --maxfail=0 --timeout=300 --tb=short');

/** These tests have a second file for asyncio. The connection and DNS tests are left out: they name other hosts. */
const PSYCOPG_PAIRS = words(`copy cursor cursor_client cursor_common cursor_raw cursor_server
  pipeline prepared transaction`);

export const SUITES: readonly Suite[] = [
  {
    name: 'sqlalchemy-suite',
    source: 'sqlalchemy',
    library: 'lib',
    setup: `CREATE SCHEMA test_schema; CREATE SCHEMA test_schema_2;
      CREATE EXTENSION btree_gist; CREATE EXTENSION citext; CREATE EXTENSION hstore`,
    args: (url) => [
      ...PYTEST,
      `--dburi=${url.replace(/^\w+/u, 'postgresql+psycopg2')}`,
      'test/dialect/test_suite.py',
      'test/dialect/postgresql',
      '--ignore=test/dialect/postgresql/test_types.py',
      // This test also connects to port 5432, which may belong to another server.
      '-k',
      'not test_multiple_host_real_connect',
    ],
  },
  {
    name: 'psycopg-suite',
    source: 'psycopg3',
    library: 'psycopg',
    setup: 'CREATE EXTENSION hstore',
    args: (url) => [
      ...PYTEST,
      `--test-dsn=${url}`,
      // Most of these tests look for leaks in the client, with random schemas.
      '-m',
      'not slow and not refcount',
      'tests/types',
      ...words('adapt column rows sql typeinfo').map((name) => `tests/test_${name}.py`),
      ...PSYCOPG_PAIRS.flatMap((name) => [`tests/test_${name}.py`, `tests/test_${name}_async.py`]),
    ],
  },
  {
    name: 'django-suite',
    source: 'python-django',
    library: '.',
    setup: '',
    args: () =>
      words(`tests/runtests.py --settings=django_suite --noinput --parallel=1 constraints
        expressions_window get_or_create indexes introspection postgres_tests schema
        select_for_update transaction_hooks transactions`),
  },
];

function words(text: string): string[] {
  return text.split(/\s+/u);
}
