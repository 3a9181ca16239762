/** Reports whether HTTP allows a header name. */
export function isHeaderName(name: string): boolean {
  return /^[\w!#$%&'*+.^`|~-]+$/.test(name);
}

/** Reports whether an HTTP header can carry a value unchanged, as UTF-8. */
export function isHeaderValue(value: string): boolean {
  return !/^[ \t]|[ \t]$|[^\t -~\x80-\u{10ffff}]/u.test(value);
}
