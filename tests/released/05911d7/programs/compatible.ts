// Compile-time assertions that a current type (Now) is compatible with a released one (Then). Additions pass.

type Keys<T> = T extends T ? keyof T : never;

/** Members that were removed. Assignability alone does not notice the removal of an optional member. */
export type Missing<Now, Then> = Exclude<Keys<Then>, Keys<Now>>;

/** Members that were removed or became incompatible, so that the error names them. */
export type Changed<Now, Then> = {
  [Key in keyof Then]-?: Key extends keyof Now ? (Now[Key] extends Then[Key] ? never : Key) : Key;
}[keyof Then];

export type None<Problems extends never> = Problems;

/** For values that applications receive. */
export type Fits<Now extends Then, Then> = [Now, Then];

/** For values that applications pass in. */
export type Accepts<Now, Then extends Now, _Missing extends never = never> = [Now, Then];
