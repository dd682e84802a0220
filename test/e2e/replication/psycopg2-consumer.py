"""Consumes a wal2json slot with psycopg2. consumers.ts describes the commands on standard input."""
import json
import sys

import psycopg2
from psycopg2.extras import LogicalReplicationConnection, StopReplication

name = sys.argv[1]


def read(cursor, count, acknowledged):
    ids = []
    positions = []

    def consume(message):
        change = json.loads(message.payload)
        if change["action"] == "I":
            ids.append(change["columns"][0]["value"])
        if change["action"] == "C" and len(ids) > len(positions):
            positions.append(message.data_start)
            if len(ids) <= acknowledged:
                cursor.send_feedback(flush_lsn=message.data_start, force=True)
            if len(ids) == count:
                raise StopReplication()

    cursor.start_replication(slot_name=name, decode=True, options={"format-version": "2"})
    try:
        cursor.consume_stream(consume)
    except StopReplication:
        pass
    lsn = positions[acknowledged - 1]
    return f"{lsn >> 32:X}/{lsn & 0xFFFFFFFF:X} {' '.join(map(str, ids))}"


for line in sys.stdin:
    command, *numbers = line.split()
    answer = "done"
    if command != "close":
        connection = psycopg2.connect(
            host="127.0.0.1",
            port=numbers[0],
            user="postgres",
            dbname=name,
            connection_factory=LogicalReplicationConnection,
        )
    if command == "create":
        connection.cursor().create_replication_slot(name, output_plugin="wal2json")
    elif command == "drop":
        connection.cursor().drop_replication_slot(name)
    if command == "read":
        answer = read(connection.cursor(), int(numbers[1]), int(numbers[2]))
    else:
        connection.close()
    print(answer, flush=True)
