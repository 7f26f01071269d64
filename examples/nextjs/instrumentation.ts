export async function register() {
  if (process.env.NEXT_RUNTIME === 'nodejs') {
    const { getVerdict } = await import('./lib/verdict')
    await getVerdict()
  }
}
