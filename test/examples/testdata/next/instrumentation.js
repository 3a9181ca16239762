export async function register() {
  if (process.env.NEXT_RUNTIME === "nodejs") {
    const { start } = await import("@outrider-dev/client");
    await start({ database: process.env.DATABASE_URL, handlers: { Classify: () => undefined }, createTables: true });
  }
}
