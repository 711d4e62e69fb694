/* Fills a server with a memory limit, and uses the same session afterwards. */
#include <stdio.h>
#include <zookeeper/zookeeper.h>

static char data[500000];
static volatile int changes;

static void count(zhandle_t *zk, int type, int state, const char *path, void *context) { changes++; }

int main(int argc, char **argv) {
	zhandle_t *zk = zookeeper_init(argv[1], count, 30000, NULL, NULL, 0);
	int code = zoo_create(zk, "/c", "", 0, &ZOO_OPEN_ACL_UNSAFE, ZOO_EPHEMERAL, NULL, 0);
	for (int i = 0; i < 200 && code == ZOK; i++)
		code = zoo_create(zk, "/fill-", data, sizeof data, &ZOO_OPEN_ACL_UNSAFE, ZOO_SEQUENCE, NULL, 0);
	printf("create %d\n", code);
	zoo_op_t op;
	zoo_op_result_t result;
	zoo_set_op_init(&op, "/c", data, sizeof data, -1, NULL);
	printf("multi %d\n", zoo_multi(zk, 1, &op, &result));
	int kept = zoo_exists(zk, "/c", 0, NULL) == ZOK && zoo_delete(zk, "/c", -1) == ZOK && changes == 1;
	printf("session %s\n", kept ? "kept" : "lost");
	return zookeeper_close(zk);
}
