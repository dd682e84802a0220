/** The exit codes of a node process, for the supervisor or service manager that started it. */

/** The node was asked to stop, or was removed from the cluster. */
export const STOPPED = 0;
export const COULD_NOT_START = 1;
/** A fatal error: the node cannot keep its guarantees, and an operator has to investigate. */
export const FATAL_ERROR = 2;
/** The node found its data damaged, and will repair itself when it is restarted. */
export const RESTART_TO_REPAIR = 3;
/** A shortage of file descriptors or kernel memory failed a step that cannot be repeated. A restart is safe. */
export const RESTART_AFTER_SHORTAGE = 4;
