// Values that outlive a launch. Each can be obtained again, so a full or unavailable storage is not an error.

export function load(key: string): unknown {
  try {
    return JSON.parse(wx.getStorageSync<string>(`yunbase:${key}`));
  } catch {
    return undefined;
  }
}

export function save(key: string, value: unknown): void {
  try {
    wx.setStorageSync(`yunbase:${key}`, JSON.stringify(value));
  } catch {
    // The value stays in memory for this launch.
  }
}
