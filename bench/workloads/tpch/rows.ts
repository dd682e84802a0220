/**
 * Generates the rows of TPC-H's tables (clause 4.2.3) as COPY lines, deterministically for a given scale and seed. Each
 * row has its own random stream. An order's lines are therefore identical when generated for the order's total and for
 * the `lineitem` table.
 */
import { SeededRandom } from '../../driver/random.ts';
import { sumBy } from '../../statistics.ts';
import type { Random } from '../../workload.ts';
import type { TpchScale } from './scale.ts';
import { SUPPLIERS_PER_PART, supplierOf } from './scale.ts';
import {
  CONTAINERS,
  INSTRUCTIONS,
  MODES,
  NATIONS,
  PRIORITIES,
  REGIONS,
  SEGMENTS,
  TYPES,
  drawPartName,
  drawPhone,
  oneOf,
  textSource,
} from './drawn-values.ts';

const DAY_MS = 86_400_000;
/** The first order date, 1992-01-01, in days since the Unix epoch. The other day numbers in this file count from it. */
const FIRST_DAY = Date.UTC(1992, 0, 1) / DAY_MS;
const LAST_ORDER_DAY = Date.UTC(1998, 7, 2) / DAY_MS - FIRST_DAY;
/**
 * The specification's current date. Lines received by then may have been returned, and lines shipped by then are
 * finished.
 */
const CURRENT_DAY = Date.UTC(1995, 5, 17) / DAY_MS - FIRST_DAY;
const DATES = Array.from({ length: LAST_ORDER_DAY + 200 }, (_, day) =>
  new Date((FIRST_DAY + day) * DAY_MS).toISOString().slice(0, 10),
);
/** Range of an account balance, in hundredths. */
const BALANCE = [-99_999, 999_999] as const;

const STREAMS = ['part', 'supplier', 'partsupp', 'customer', 'order', 'text'] as const;
type Stream = (typeof STREAMS)[number];

type Cells = readonly (string | number | undefined)[];
type RowsOf = (key: number, random: Random) => readonly Cells[];

/** Returns the COPY lines of each table. They can be read once. */
export function tpchRows(scale: TpchScale, seed: number) {
  const streamOf = (stream: Stream, row: number): Random =>
    new SeededRandom(seed * STREAMS.length + STREAMS.indexOf(stream), row);
  const text = textSource(streamOf('text', 0));

  /** `rowsOf` returns the rows that belong to one key. */
  function* table(stream: Stream, first: number, count: number, rowsOf: RowsOf): Generator<string> {
    for (let key = first; key < first + count; key++)
      for (const cells of rowsOf(key, streamOf(stream, key))) yield cells.join('\t');
  }

  /** Returns the columns that suppliers and customers share: key, name, address, nation, phone and balance. */
  function partner(kind: string, key: number, nation: number, random: Random): Cells {
    const contact = [text(random, 10, 40), nation, drawPhone(random, nation)];
    return [key, numbered(kind, key), ...contact, hundredths(random.between(...BALANCE))];
  }

  function drawOrder(index: number, random: Random) {
    const day = random.between(0, LAST_ORDER_DAY);
    const length = random.between(1, 7);
    const lines = Array.from({ length }, (_, i) => drawLine(random, orderKey(index), i + 1, day));
    return { day, lines };
  }

  /** The result's `price` is in hundredths, after discount and tax. */
  function drawLine(random: Random, order: number, line: number, orderDay: number) {
    const part = random.between(1, scale.parts);
    const supplier = supplierOf(scale, part, random.between(0, SUPPLIERS_PER_PART - 1));
    const quantity = random.between(1, 50);
    const [discount, tax] = [random.between(0, 10), random.between(0, 8)];
    const shipDay = orderDay + random.between(1, 121);
    const commitDay = orderDay + random.between(30, 90);
    const receiptDay = shipDay + random.between(1, 30);
    const isShipped = shipDay <= CURRENT_DAY;
    const returned = random.between(0, 1) === 0 ? 'R' : 'A';
    const price = quantity * retailPrice(part);
    const amounts = [price, discount, tax].map(hundredths);
    const state = [receiptDay <= CURRENT_DAY ? returned : 'N', isShipped ? 'F' : 'O'];
    const dates = [shipDay, commitDay, receiptDay].map((day) => DATES[day]);
    const notes = [oneOf(random, INSTRUCTIONS), oneOf(random, MODES), text(random, 10, 43)];
    const cells = [order, part, supplier, line, quantity, ...amounts, ...state, ...dates, ...notes];
    return { cells, isShipped, price: (price * (100 - discount) * (100 + tax)) / 10_000 };
  }

  // Equal numbers of suppliers get complaints and recommendations, spread evenly over the keys.
  const remarked = Math.max(1, Math.round(5 * scale.factor));
  const step = Math.floor(scale.suppliers / (2 * remarked));

  return {
    region: REGIONS.map(
      (name, key) => `${key}\t${name}\t${text(streamOf('text', 1 + key), 31, 115)}`,
    ),
    nation: NATIONS.map((nation, key) =>
      [key, ...nation, text(streamOf('text', 10 + key), 31, 114)].join('\t'),
    ),
    supplier: table('supplier', 1, scale.suppliers, (key, random) => {
      const nation = random.between(0, NATIONS.length - 1);
      const remark = key % step === 0 ? key / step : 0;
      const about = remark % 2 === 1 ? 'Complaints' : 'Recommends';
      const plain = text(random, 25, 75);
      const comment = remark > 0 && remark <= 2 * remarked ? `Customer ${plain}${about}` : plain;
      return [[...partner('Supplier', key, nation, random), comment]];
    }),
    part: table('part', 1, scale.parts, (key, random) => {
      const maker = random.between(1, 5);
      const name = drawPartName(random);
      const origin = [`Manufacturer#${maker}`, `Brand#${maker}${random.between(1, 5)}`];
      const form = [oneOf(random, TYPES), random.between(1, 50), oneOf(random, CONTAINERS)];
      return [[key, name, ...origin, ...form, hundredths(retailPrice(key)), text(random, 5, 22)]];
    }),
    partsupp: table('partsupp', 1, scale.parts, (part, random) =>
      Array.from({ length: SUPPLIERS_PER_PART }, (_, index) => {
        const offer = [random.between(1, 9999), hundredths(random.between(100, 100_000))];
        return [part, supplierOf(scale, part, index), ...offer, text(random, 49, 198)];
      }),
    ),
    customer: table('customer', 1, scale.customers, (key, random) => {
      const common = partner('Customer', key, random.between(0, NATIONS.length - 1), random);
      return [[...common, oneOf(random, SEGMENTS), text(random, 29, 116)]];
    }),
    orders: table('order', 0, scale.orders, (index, random) => {
      const { day, lines } = drawOrder(index, random);
      const shipped = lines.filter(({ isShipped }) => isShipped).length;
      const status = shipped === 0 ? 'O' : shipped === lines.length ? 'F' : 'P';
      const total = hundredths(Math.round(sumBy(lines, ({ price }) => price)));
      const sale = [orderKey(index), drawBuyer(random, scale.customers), status, total, DATES[day]];
      const priority = oneOf(random, PRIORITIES);
      const clerk = numbered('Clerk', random.between(1, scale.clerks));
      return [[...sale, priority, clerk, 0, text(random, 19, 78)]];
    }),
    lineitem: table('order', 0, scale.orders, (index, random) =>
      drawOrder(index, random).lines.map(({ cells }) => cells),
    ),
  };
}

/** Returns a sparse order key. Only the first 8 of every 32 keys are used. */
function orderKey(index: number): number {
  return Math.floor(index / 8) * 32 + (index % 8) + 1;
}

/** Draws the customer of an order. Every third customer never orders anything. */
function drawBuyer(random: Random, customers: number): number {
  for (;;) {
    const key = random.between(1, customers);
    if (key % 3 !== 0) return key;
  }
}

function retailPrice(part: number): number {
  return 90_000 + (Math.floor(part / 10) % 20_001) + 100 * (part % 1000);
}

function numbered(what: string, key: number): string {
  return `${what}#${String(key).padStart(9, '0')}`;
}

function hundredths(amount: number): string {
  return (amount / 100).toFixed(2);
}
