import { addWebsite } from "../../lib/websites";

export async function POST(request: Request): Promise<Response> {
  await addWebsite(await request.text());
  return new Response(null, { status: 204 });
}
