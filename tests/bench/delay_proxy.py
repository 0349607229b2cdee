"""delay_proxy.py HOST PORT SERVER_PORT MS: forwards TCP on loopback with a round trip of MS milliseconds."""
import asyncio
import sys
import time

HOST, PORT, SERVER_PORT, DELAY = sys.argv[1], int(sys.argv[2]), int(sys.argv[3]), float(sys.argv[4]) / 2000
PIECE = 1 << 18
WINDOW = 24  # pieces under way, which is about the largest window of Linux


async def carry(reader, writer):
    queue = asyncio.Queue(WINDOW)

    async def deliver():
        while True:
            due, data = await queue.get()
            await asyncio.sleep(due - time.monotonic())
            if not data:
                return writer.close()
            writer.write(data)
            await writer.drain()

    delivery = asyncio.create_task(deliver())
    data = True
    while data and not delivery.done():
        data = await reader.read(PIECE)
        await queue.put((time.monotonic() + DELAY, data))
    await delivery


async def connect(reader, writer):
    server_reader, server_writer = await asyncio.open_connection(HOST, SERVER_PORT, limit=PIECE)
    await asyncio.gather(carry(reader, server_writer), carry(server_reader, writer), return_exceptions=True)


async def main():
    await (await asyncio.start_server(connect, HOST, PORT, limit=PIECE)).serve_forever()


asyncio.run(main())
