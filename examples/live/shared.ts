// The products and key names, for both the page and the Worker.
export const PRODUCTS = ["Assam", "Sencha", "Rooibos"];

export const MAX_NAME_LENGTH = 40;

export const LEADERBOARD_KEY = "leaderboard";

/** Without the encoding, the prefix of "a" would include the keys of a user named "a:b". */
export const userPrefix = (user: string) => `user:${encodeURIComponent(user)}:`;

export const cartKey = (user: string) => `${userPrefix(user)}cart`;
