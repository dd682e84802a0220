/** How a node that is not ready tells its supervisor what it is waiting for. */

/** The header of the `/health` response that holds the reason, if there is one. */
export const WAITS_FOR_HEADER = 'quorate-waits-for';

/** Stands for the data directory in a reason. `/health` is public, so the node does not reveal the path. */
export const DATA_DIR = 'DIR';
