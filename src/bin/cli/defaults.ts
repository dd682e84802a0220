/** Defaults that both a flag's definition and the command's implementation need. */

export const DEMO_DIR = './quorate-data';
export const RESTART_AFTER_S = '5';
export const RESTART_AFTER_MAX_S = 3600;
export const CA_DAYS = 3650;
export const CERTIFICATE_DAYS = 730;
