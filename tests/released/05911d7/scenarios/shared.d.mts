export const LIBRARY: string;
export function until(condition: () => unknown): Promise<void>;
