/** Size limits for cluster snapshots and activity lists. */

export const RANGES_MAX = 2000;
export const DETAILED_RANGES_MAX = 8;
export const DETAILED_RANGES_DEFAULT = 4;
export const TAIL_MAX = 12;
export const TXNS_MAX = 100;
/** Maximum number of entries in each activity list. */
export const LISTED_MAX = 50;
/** The part of a running statement that is read. It is then shortened to the limit of its report. */
export const QUERY_READ_MAX = 16 * 1024;
export const SESSIONS_LISTED_MAX = 500;
/** The Data tab lists the largest tables and unused indexes of a database, up to these numbers. */
export const TABLES_LISTED_MAX = 10_000;
export const UNUSED_LISTED_MAX = 2000;
