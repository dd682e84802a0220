// The same operations in the usual API of each library. `open` takes a pool and returns `direct`, which has the
// operations outside a transaction, `transaction`, whose body gets them inside one, and `close`. A library leaves out
// the operations for which it has no API. `where` is an object of values that columns must equal.
import { and, eq, gte, sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { integer, pgTable, serial, text, timestamp } from 'drizzle-orm/pg-core';
import createKnex from 'knex';
import pg from 'pg';
import { DataTypes, Op, OptimisticLockError, Sequelize, literal } from 'sequelize';
import { DataSource, EntitySchema, MoreThanOrEqual } from 'typeorm';

const ORDER = { id: 'asc' };

async function openTypeOrm(db) {
  const [int, string] = [{ type: 'int' }, { type: 'text' }];
  const id = { ...int, primary: true, generated: true };
  const entity = (name, columns, relations) =>
    new EntitySchema({ name, columns: { id, ...columns }, relations });
  const entities = [
    entity(
      'accounts',
      {
        credits: int,
        name: string,
        version: { ...int, version: true },
        updatedAt: { type: 'timestamptz', updateDate: true },
      },
      { payments: { type: 'one-to-many', target: 'payments', inverseSide: 'account' } },
    ),
    entity(
      'payments',
      { accountId: int, amount: int },
      { account: { type: 'many-to-one', target: 'accounts', joinColumn: { name: 'accountId' } } },
    ),
    entity('users', { email: string, visits: int }),
    entity('jobs', { state: string }),
  ];
  const source = new DataSource({ type: 'postgres', extra: { Client: db.Client }, entities });
  await source.initialize();
  const modes = {
    update: 'pessimistic_write',
    'no key update': 'for_no_key_update',
    share: 'pessimistic_read',
    'key share': 'for_key_share',
  };
  const operations = (manager) => ({
    find: (table, where, { lock, skipLocked } = {}) =>
      manager.findOne(table, {
        where,
        order: ORDER,
        lock: lock && { mode: modes[lock], onLocked: skipLocked && 'skip_locked' },
      }),
    findPayments: (accountId) =>
      manager.find('payments', { where: { accountId }, relations: { account: true } }),
    findVersion: ({ id, version }) =>
      manager.findOne('accounts', { where: { id }, lock: { mode: 'optimistic', version } }),
    count: (table, where) => manager.countBy(table, where),
    insert: (table, values) => manager.save(table, { ...values }),
    save: (table, row, changes) => manager.save(table, Object.assign(row, changes)),
    update: async (table, where, changes) => (await manager.update(table, where, changes)).affected,
    decrement: async ({ id }, by, min) => {
      const where = min === undefined ? { id } : { id, credits: MoreThanOrEqual(min) };
      return (await manager.decrement('accounts', where, 'credits', by)).affected;
    },
    upsert: (user) => manager.upsert('users', user, ['email']),
    insertOrIgnore: (user) =>
      manager.createQueryBuilder().insert().into('users').values(user).orIgnore().execute(),
    raw: (statement) => manager.query(statement),
  });
  return {
    direct: operations(source.manager),
    transaction: (body, level) =>
      source.transaction(...(level ? [level.toUpperCase()] : []), (tx) => body(operations(tx))),
    close: () => source.destroy(),
  };
}

function openSequelize(db) {
  const sequelize = new Sequelize({
    dialect: 'postgres',
    dialectModule: { ...pg, Client: db.Client },
    logging: false,
    define: { freezeTableName: true, timestamps: false },
  });
  const { INTEGER, TEXT } = DataTypes;
  const stamped = { tableName: 'accounts', timestamps: true, createdAt: false };
  const models = {
    accounts: sequelize.define(
      'accounts',
      { credits: INTEGER, name: TEXT, version: INTEGER },
      stamped,
    ),
    payments: sequelize.define('payments', { accountId: INTEGER, amount: INTEGER }),
    users: sequelize.define('users', { email: { type: TEXT, unique: true }, visits: INTEGER }),
    jobs: sequelize.define('jobs', { state: TEXT }),
  };
  const versioned = sequelize.define(
    'versioned',
    { credits: INTEGER },
    { ...stamped, version: true },
  );
  const { accounts, payments, users } = models;
  payments.belongsTo(accounts, { foreignKey: 'accountId' });
  const operations = (transaction) => ({
    find: (table, where, { lock, skipLocked } = {}) =>
      models[table].findOne({
        where,
        order: ['id'],
        lock: lock?.toUpperCase(),
        skipLocked,
        transaction,
      }),
    findPayments: (accountId) =>
      payments.findAll({ where: { accountId }, include: accounts, transaction }),
    count: (table, where) => models[table].count({ where, transaction }),
    insert: (table, values) => models[table].create(values, { transaction }),
    save: (_, row, changes) => row.update(changes, { transaction }),
    update: async (table, where, changes) =>
      (await models[table].update(changes, { where, transaction }))[0],
    decrement: async (row, by, min) => {
      if (row instanceof accounts && min === undefined)
        return row.decrement('credits', { by, transaction });
      const where = { id: row.id, ...(min !== undefined && { credits: { [Op.gte]: min } }) };
      const changes = { credits: literal(`credits - ${by}`) };
      return (await accounts.update(changes, { where, transaction }))[0];
    },
    saveVersioned: async (id, change) => {
      const row = await versioned.findByPk(id, { transaction });
      return row.update(change(row), { transaction }).catch((error) => {
        if (!(error instanceof OptimisticLockError)) throw error;
      });
    },
    upsert: (user) => users.upsert(user, { transaction }),
    insertOrIgnore: (user) => users.bulkCreate([user], { ignoreDuplicates: true, transaction }),
    findOrCreate: ({ email, visits }) =>
      users.findOrCreate({ where: { email }, defaults: { visits }, transaction }),
    raw: (statement) => sequelize.query(statement, { transaction }),
  });
  return {
    direct: operations(undefined),
    transaction: (body, level) =>
      sequelize.transaction({ isolationLevel: level?.toUpperCase() }, (tx) => body(operations(tx))),
    close: () => sequelize.close(),
  };
}

function openPrisma(db, { PrismaClient, PrismaPg }) {
  const prisma = new PrismaClient({ adapter: new PrismaPg(db) });
  const levels = { 'repeatable read': 'RepeatableRead', serializable: 'Serializable' };
  const operations = (tx) => ({
    find: async (table, where, { lock, skipLocked } = {}) => {
      if (lock === undefined) return tx[table].findFirst({ where, orderBy: ORDER });
      // Prisma has no API for locks.
      const [[column, value]] = Object.entries(where);
      const locking = `FOR ${lock}${skipLocked ? ' SKIP LOCKED' : ''}`;
      const statement = `SELECT * FROM ${table} WHERE ${column} = $1 ORDER BY id LIMIT 1 ${locking}`;
      return (await tx.$queryRawUnsafe(statement, value))[0];
    },
    findPayments: (accountId) =>
      tx.payments.findMany({ where: { accountId }, include: { account: true } }),
    count: (table, where) => tx[table].count({ where }),
    insert: (table, data) => tx[table].create({ data }),
    save: (table, { id }, data) => tx[table].update({ where: { id }, data }),
    update: async (table, where, data) => (await tx[table].updateMany({ where, data })).count,
    decrement: async ({ id }, by, min) => {
      const data = { credits: { decrement: by } };
      if (min === undefined) return tx.accounts.update({ where: { id }, data });
      return (await tx.accounts.updateMany({ where: { id, credits: { gte: min } }, data })).count;
    },
    upsert: (user) => tx.users.upsert({ where: { email: user.email }, create: user, update: user }),
    insertOrIgnore: (user) => tx.users.createMany({ data: [user], skipDuplicates: true }),
    findOrCreate: (user) =>
      tx.users.upsert({ where: { email: user.email }, create: user, update: {} }),
    raw: (statement) => tx.$executeRawUnsafe(statement),
  });
  return {
    direct: operations(prisma),
    transaction: (body, level) =>
      prisma.$transaction((tx) => body(operations(tx)), {
        isolationLevel: levels[level],
        // These limits count real time, which a busy machine can exceed.
        maxWait: 60_000,
        timeout: 60_000,
      }),
    close: () => prisma.$disconnect(),
  };
}

function openDrizzle(db) {
  const orm = drizzle({ client: db });
  const table = (name, columns) => pgTable(name, { id: serial().primaryKey(), ...columns });
  const tables = {
    accounts: table('accounts', {
      credits: integer(),
      name: text(),
      version: integer(),
      updatedAt: timestamp({ withTimezone: true }).$onUpdate(() => new Date()),
    }),
    payments: table('payments', { accountId: integer(), amount: integer() }),
    users: table('users', { email: text().unique(), visits: integer() }),
    jobs: table('jobs', { state: text() }),
  };
  const { accounts, payments, users } = tables;
  const matching = (name, where) =>
    and(...Object.entries(where).map(([column, value]) => eq(tables[name][column], value)));
  const operations = (tx) => {
    const update = async (name, where, changes) =>
      (await tx.update(tables[name]).set(changes).where(where)).rowCount;
    return {
      find: async (name, where, { lock, skipLocked } = {}) => {
        const from = tables[name];
        const query = tx.select().from(from).where(matching(name, where)).orderBy(from.id).limit(1);
        return (await (lock ? query.for(lock, { skipLocked }) : query))[0];
      },
      findPayments: (accountId) =>
        tx
          .select()
          .from(payments)
          .innerJoin(accounts, eq(accounts.id, payments.accountId))
          .where(eq(payments.accountId, accountId)),
      count: (name, where) => tx.$count(tables[name], matching(name, where)),
      insert: (name, values) => tx.insert(tables[name]).values(values),
      save: (name, { id }, changes) => update(name, matching(name, { id }), changes),
      update: (name, where, changes) => update(name, matching(name, where), changes),
      decrement: ({ id }, by, min) =>
        update(
          'accounts',
          and(eq(accounts.id, id), min === undefined ? undefined : gte(accounts.credits, min)),
          { credits: sql`${accounts.credits} - ${by}` },
        ),
      upsert: (user) =>
        tx.insert(users).values(user).onConflictDoUpdate({ target: users.email, set: user }),
      insertOrIgnore: (user) => tx.insert(users).values(user).onConflictDoNothing(),
      raw: (statement) => tx.execute(statement),
    };
  };
  return {
    direct: operations(orm),
    transaction: (body, isolationLevel) =>
      orm.transaction((tx) => body(operations(tx)), isolationLevel && { isolationLevel }),
    close: () => undefined,
  };
}

function openKnex(db) {
  const knex = createKnex({ client: 'pg', connectionPool: db });
  const methods = {
    update: 'forUpdate',
    'no key update': 'forNoKeyUpdate',
    share: 'forShare',
    'key share': 'forKeyShare',
  };
  const operations = (tx) => ({
    find: (table, where, { lock, skipLocked } = {}) => {
      const query = tx(table).where(where).orderBy('id').first();
      if (lock) query[methods[lock]]();
      return skipLocked ? query.skipLocked() : query;
    },
    findPayments: (accountId) =>
      tx('payments').join('accounts', 'accounts.id', 'accountId').where({ accountId }),
    count: async (table, where) => Number((await tx(table).where(where).count())[0].count),
    insert: (table, values) => tx(table).insert(values),
    save: (table, { id }, changes) => tx(table).where({ id }).update(changes),
    update: (table, where, changes) => tx(table).where(where).update(changes),
    decrement: ({ id }, by, min) => {
      const query = tx('accounts').where({ id });
      return (min === undefined ? query : query.where('credits', '>=', min)).decrement(
        'credits',
        by,
      );
    },
    upsert: (user) => tx('users').insert(user).onConflict('email').merge(),
    insertOrIgnore: (user) => tx('users').insert(user).onConflict('email').ignore(),
    raw: (statement) => tx.raw(statement),
  });
  return {
    direct: operations(knex),
    transaction: (body, isolationLevel) =>
      knex.transaction((tx) => body(operations(tx)), { isolationLevel }),
    close: () => knex.destroy(),
  };
}

export const OPEN = {
  TypeORM: openTypeOrm,
  Sequelize: openSequelize,
  Prisma: openPrisma,
  Drizzle: openDrizzle,
  Knex: openKnex,
};
