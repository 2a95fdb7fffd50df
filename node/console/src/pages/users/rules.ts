// What the cluster asks of names and passwords of end users (`node/services/auth/src/limits.rs`), to say it while one types.

export const USERNAME_CHARS = { min: 5, max: 24 };
export const PASSWORD_CHARS = { min: 8, max: 32 };

/** Whether a user may have this name: letters, digits, `_`, `-`, `.`, at least one letter. */
export function isUsername(name: string): boolean {
  return /^[\w.-]*$/.test(name) && /[a-z]/i.test(name) && isWithin(name, USERNAME_CHARS);
}

/** Whether a user may have this password: letters and digits among its characters. */
export function isPassword(password: string): boolean {
  return /\p{L}/u.test(password) && /\d/.test(password) && isWithin(password, PASSWORD_CHARS);
}

function isWithin(text: string, { min, max }: typeof USERNAME_CHARS): boolean {
  const { length } = [...text];
  return length >= min && length <= max;
}

/** Whether the user was created with a verified e-mail address or phone number. */
export const signedUpByCode = ({ createdFrom }: { createdFrom: string }): boolean =>
  createdFrom === 'EMAIL' || createdFrom === 'PHONE';
