/** The drivers and ORMs that `npm run clients` tests, each with the command that runs its sample application. */
import process from 'node:process';
import type { Requirements } from './packages.ts';

export interface Client extends Requirements {
  readonly title: string;
  readonly language: string;
  /** The program and its arguments, with paths relative to `test/clients`. The database URL is appended. */
  readonly command: readonly string[];
  readonly runs: string;
  /** True for a client of etcd's API. It gets the URLs of all nodes instead, separated by commas. */
  readonly usesEtcd?: boolean;
}

function node(
  name: string,
  { title, packages = [name], runs }: { title: string; packages?: string[]; runs: string },
): Client {
  const command = [process.execPath, `node/${name}.mjs`];
  return { name, title, language: 'Node.js', from: 'npm', packages, command, runs };
}

function debian(
  name: string,
  client: Pick<Client, 'title' | 'language' | 'packages' | 'command' | 'runs'>,
): Client {
  return { name, from: 'debian', ...client };
}

/** Debian ships Go libraries as source folders rather than modules, so Go runs in GOPATH mode. */
function go(
  name: string,
  { title, packages, runs }: Pick<Client, 'title' | 'packages' | 'runs'>,
): Client {
  const run = ['env', 'GO111MODULE=off', 'GOPATH=/usr/share/gocode', 'go', 'run'];
  const command = [...run, `go/${name}/main.go`];
  const needed = [...packages, 'golang-go'];
  return debian(name, { title, language: 'Go', packages: needed, command, runs });
}

/** Debian's Python packages are installed for Debian's interpreter, which may not be the first one in `PATH`. */
const PYTHON = '/usr/bin/python3';

export const NODE_CLIENTS: readonly Client[] = [
  node('drizzle', {
    title: 'Drizzle',
    packages: ['drizzle-orm', 'drizzle-kit'],
    runs: '`drizzle-kit push` twice, queries, transactions',
  }),
  node('typeorm', {
    title: 'TypeORM',
    runs: '`synchronize` twice, entities with relations, transactions',
  }),
  node('sequelize', {
    title: 'Sequelize',
    runs: '`sync` and `sync({ alter })`, models with relations, transactions',
  }),
  node('mikro-orm', {
    title: 'MikroORM',
    packages: ['@mikro-orm/core', '@mikro-orm/postgresql'],
    runs: '`updateSchema` twice, entities with relations, transactions',
  }),
  node('knex', { title: 'Knex', runs: 'migrations, queries, transactions' }),
  node('kysely', { title: 'Kysely', runs: 'migrations, queries, introspection, transactions' }),
  node('postgres', { title: 'Postgres.js', runs: 'queries, cursors, transactions' }),
  node('slonik', { title: 'Slonik', runs: 'queries, `sql.unnest`, transactions' }),
  node('node-pg-migrate', { title: 'node-pg-migrate', runs: 'migrations up and down' }),
  node('connect-pg-simple', { title: 'connect-pg-simple', runs: 'Express sessions' }),
];

const OTHER_CLIENTS: readonly Client[] = [
  {
    name: 'postgres-meta',
    title: 'postgres-meta',
    language: 'Node.js',
    from: 'npm',
    folder: 'postgres-meta',
    packages: ['@supabase/postgres-meta'],
    command: [process.execPath, 'postgres-meta/postgres-meta.mjs'],
    runs: "Supabase's schema API: all lists, relationships through views, creating a table",
  },
  debian('psycopg2', {
    title: 'psycopg2',
    language: 'Python',
    packages: ['python3-psycopg2'],
    command: [PYTHON, 'python/psycopg2_app.py'],
    runs: '`execute_values`, named cursors, COPY, notifications',
  }),
  debian('psycopg3', {
    title: 'psycopg 3',
    language: 'Python',
    packages: ['python3-psycopg'],
    command: [PYTHON, 'python/psycopg3_app.py'],
    runs: 'binary results, COPY in text and binary, pipelines, notifications',
  }),
  debian('asyncpg', {
    title: 'asyncpg',
    language: 'Python',
    packages: ['python3-asyncpg'],
    command: [PYTHON, 'python/asyncpg_app.py'],
    runs: 'a pool, binary values, COPY, cursors, notifications',
  }),
  debian('django', {
    title: 'Django',
    language: 'Python',
    packages: ['python3-django', 'python3-psycopg2'],
    command: [PYTHON, 'python/django_app.py'],
    runs: '`migrate`, models with relations, `.iterator()`, the admin, `inspectdb`',
  }),
  debian('sqlalchemy', {
    title: 'SQLAlchemy with Alembic',
    language: 'Python',
    packages: ['python3-sqlalchemy', 'alembic', 'python3-psycopg2'],
    command: [PYTHON, 'python/sqlalchemy_app.py'],
    runs: 'revisions up and down, autogenerate, mapped classes, server-side cursors',
  }),
  debian('activerecord', {
    title: 'ActiveRecord',
    language: 'Ruby',
    packages: ['ruby-activerecord', 'ruby-pg'],
    command: ['ruby', 'ruby/activerecord.rb'],
    runs: 'migrations and rollback, models with relations, batches, upserts, `schema.rb`',
  }),
  debian('sequel', {
    title: 'Sequel',
    language: 'Ruby',
    packages: ['ruby-sequel', 'ruby-pg'],
    command: ['ruby', 'ruby/sequel.rb'],
    runs: 'migrations up and down, models with relations, cursors, schema dumps',
  }),
  go('pgx', {
    title: 'pgx',
    packages: ['golang-github-jackc-pgx-v4-dev'],
    runs: 'a pool, binary values, batches, COPY, notifications',
  }),
  go('pq', {
    title: 'lib/pq',
    packages: ['golang-github-lib-pq-dev'],
    runs: '`database/sql`, arrays, COPY, notifications',
  }),
  go('gorm', {
    title: 'GORM with sql-migrate',
    packages: ['golang-github-jinzhu-gorm-dev', 'golang-github-rubenv-sql-migrate-dev'],
    runs: 'migrations up and down, `AutoMigrate` twice, models with relations',
  }),
  debian('pgjdbc', {
    title: 'pgjdbc',
    language: 'Java',
    packages: ['libpostgresql-jdbc-java', 'default-jdk-headless'],
    command: ['java', '-cp', '/usr/share/java/postgresql.jar', 'java/Jdbc.java'],
    runs: 'typed values, batches, cursors, COPY, notifications, `DatabaseMetaData`',
  }),
  debian('eloquent', {
    title: 'Eloquent',
    language: 'PHP',
    packages: ['php-illuminate-database', 'php-illuminate-events', 'php-pgsql', 'php-cli'],
    command: ['php', 'php/eloquent.php'],
    runs: "Laravel's schema builder, models with relations, batches",
  }),
  debian('doctrine-orm', {
    title: 'Doctrine ORM',
    language: 'PHP',
    packages: ['php-doctrine-orm', 'php-symfony-cache', 'php-pgsql', 'php-cli'],
    command: ['php', 'php/doctrine-orm.php'],
    runs: '`updateSchema` twice, entities with relations, DQL, transactions',
  }),
  debian('doctrine-dbal', {
    title: 'Doctrine DBAL',
    language: 'PHP',
    packages: ['php-doctrine-dbal', 'php-pgsql', 'php-cli'],
    command: ['php', 'php/doctrine-dbal.php'],
    runs: 'schema comparison, queries, transactions',
  }),
  debian('dbd-pg', {
    title: 'DBD::Pg',
    language: 'Perl',
    packages: ['libdbd-pg-perl'],
    command: ['perl', 'perl/dbd-pg.pl'],
    runs: 'arrays, COPY, asynchronous queries, savepoints, DBI schema introspection',
  }),
  debian('dbix-class', {
    title: 'DBIx::Class',
    language: 'Perl',
    packages: ['libdbix-class-perl', 'libdbix-class-schema-loader-perl', 'libdbd-pg-perl'],
    command: ['perl', 'perl/dbix-class.pl'],
    runs: 'class generation with Schema::Loader, relations, transactions',
  }),
  {
    name: 'gitea',
    title: 'Gitea',
    language: 'Go',
    from: 'conda-forge',
    packages: ['gitea'],
    command: [process.execPath, 'gitea/gitea.mjs'],
    runs: 'an application with 112 tables: repositories, issues, pull requests',
  },
  {
    name: 'kube-apiserver',
    title: 'kube-apiserver',
    language: 'Go',
    from: 'conda-forge',
    packages: ['kubernetes-server'],
    command: [process.execPath, 'kubernetes/kube-apiserver.mjs'],
    usesEtcd: true,
    runs: "[etcd's API](etcd.md): create, paged list, conflict, delete, custom resource, watch",
  },
  debian('pg_dump', {
    title: 'pg_dump and pg_restore',
    language: 'shell',
    packages: ['postgresql-client'],
    command: ['sh', 'shell/pg_dump.sh'],
    runs: 'dump and restore of a schema and its data, in SQL and archive formats',
  }),
  debian('pgcli', {
    title: 'pgcli',
    language: 'shell',
    packages: ['pgcli'],
    command: [PYTHON, 'python/pgcli_app.py'],
    runs: 'statements, `\\d` and related commands, completion of relations, columns and joins',
  }),
  debian('psqlodbc', {
    title: 'psqlODBC',
    language: 'ODBC',
    packages: ['odbc-postgresql', 'python3-pyodbc'],
    command: [PYTHON, 'python/odbc_app.py'],
    runs: 'typed values, parameters, ODBC catalog functions',
  }),
];

export const CLIENTS: readonly Client[] = [...NODE_CLIENTS, ...OTHER_CLIENTS];
