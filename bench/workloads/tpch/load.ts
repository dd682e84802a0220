/**
 * Creates and loads TPC-H's tables (clause 1.4), with indexes on the foreign keys that the queries use for lookups. The
 * tables must not already exist.
 */
import type { Session } from '../../workload.ts';
import { copyRows } from '../support.ts';
import { tpchRows } from './rows.ts';
import type { TpchScale } from './scale.ts';

type Table = keyof ReturnType<typeof tpchRows>;

const TABLES: Readonly<Record<Table, string>> = {
  region: 'r_regionkey int primary key, r_name char(25) not null, r_comment varchar(152)',
  nation: `n_nationkey int primary key, n_name char(25) not null, n_regionkey int not null,
    n_comment varchar(152)`,
  supplier: `s_suppkey int primary key, s_name char(25) not null, s_address varchar(40) not null,
    s_nationkey int not null, s_phone char(15) not null, s_acctbal numeric(15, 2) not null,
    s_comment varchar(101) not null`,
  part: `p_partkey int primary key, p_name varchar(55) not null, p_mfgr char(25) not null,
    p_brand char(10) not null, p_type varchar(25) not null, p_size int not null,
    p_container char(10) not null, p_retailprice numeric(15, 2) not null,
    p_comment varchar(23) not null`,
  partsupp: `ps_partkey int, ps_suppkey int, ps_availqty int not null,
    ps_supplycost numeric(15, 2) not null, ps_comment varchar(199) not null,
    primary key (ps_partkey, ps_suppkey)`,
  customer: `c_custkey int primary key, c_name varchar(25) not null, c_address varchar(40) not null,
    c_nationkey int not null, c_phone char(15) not null, c_acctbal numeric(15, 2) not null,
    c_mktsegment char(10) not null, c_comment varchar(117) not null`,
  orders: `o_orderkey int primary key, o_custkey int not null, o_orderstatus char(1) not null,
    o_totalprice numeric(15, 2) not null, o_orderdate date not null,
    o_orderpriority char(15) not null, o_clerk char(15) not null, o_shippriority int not null,
    o_comment varchar(79) not null`,
  lineitem: `l_orderkey int, l_partkey int not null, l_suppkey int not null, l_linenumber int,
    l_quantity numeric(15, 2) not null, l_extendedprice numeric(15, 2) not null,
    l_discount numeric(15, 2) not null, l_tax numeric(15, 2) not null,
    l_returnflag char(1) not null, l_linestatus char(1) not null, l_shipdate date not null,
    l_commitdate date not null, l_receiptdate date not null, l_shipinstruct char(25) not null,
    l_shipmode char(10) not null, l_comment varchar(44) not null,
    primary key (l_orderkey, l_linenumber)`,
};

const INDEXES: Readonly<Partial<Record<Table, string>>> = {
  partsupp: 'ps_suppkey',
  orders: 'o_custkey',
  lineitem: 'l_partkey, l_suppkey',
};

export async function loadTpch(session: Session, scale: TpchScale, seed: number): Promise<void> {
  const rows = tpchRows(scale, seed);
  for (const name of Object.keys(TABLES) as Table[]) {
    await session.query(`create table ${name} (${TABLES[name]})`);
    await copyRows(session, name, rows[name]);
    if (name in INDEXES) await session.query(`create index on ${name} (${INDEXES[name]})`);
  }
}
