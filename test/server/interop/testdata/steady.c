/* A steady load on each server, see kept_test.go. Argument: host:port,... */
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>
#include <zookeeper/zookeeper.h>

struct session {
    zhandle_t *zh;
    char path[64];
    sem_t fired;
    atomic_int done, failed, lost;
};

static void on_event(zhandle_t *zh, int type, int state, const char *path, void *context) {
    struct session *s = context;
    if (type == ZOO_SESSION_EVENT && state != ZOO_CONNECTED_STATE) s->lost++;
    sem_post(&s->fired);
}

/* Returns what went wrong, or NULL. */
static const char *one_round(struct session *s) {
    struct Stat stat;
    struct timespec until;
    while (sem_trywait(&s->fired) == 0) {}
    int rc = zoo_exists(s->zh, s->path, 1, &stat);
    if (rc == ZOK) rc = zoo_set(s->zh, s->path, "value", 5, stat.version);
    if (rc != ZOK) return zerror(rc);
    clock_gettime(CLOCK_REALTIME, &until);
    until.tv_sec += 20;
    return sem_timedwait(&s->fired, &until) ? "no event" : NULL;
}

static void *run(void *context) {
    struct session *s = context;
    for (;;) {
        usleep(5000);
        const char *problem = one_round(s);
        if (problem) {
            fprintf(stderr, "%s\n", problem);
            s->failed++;
        } else {
            s->done++;
        }
    }
    return NULL;
}

int main(int argc, char **argv) {
    static struct session sessions[9];
    int n = 0;
    char *rest, line[16];
    zoo_set_debug_level(ZOO_LOG_LEVEL_ERROR);
    for (char *server = strtok_r(argv[1], ",", &rest); server; server = strtok_r(NULL, ",", &rest)) {
        struct session *s = &sessions[n++];
        pthread_t thread;
        sem_init(&s->fired, 0, 0);
        s->zh = zookeeper_init(server, on_event, 40000, NULL, s, 0);
        if (!s->zh) return 1;
        sem_wait(&s->fired);
        int rc = zoo_create(s->zh, "/c-", "", 0, &ZOO_OPEN_ACL_UNSAFE, ZOO_EPHEMERAL | ZOO_SEQUENCE, s->path, sizeof s->path);
        if (rc != ZOK) {
            fprintf(stderr, "%s: %s\n", server, zerror(rc));
            return 1;
        }
        pthread_create(&thread, NULL, run, s);
    }
    while (fgets(line, sizeof line, stdin)) {
        for (int i = 0; i < n; i++) printf("%d %d %d false\n", sessions[i].done, sessions[i].failed, sessions[i].lost);
        fflush(stdout);
    }
    _exit(0);
}
