// count IN OUT counts a file's lines in a thread, and adds what musl finds in /etc.
#include <netdb.h>
#include <pthread.h>
#include <pwd.h>
#include <stdio.h>
#include <unistd.h>

static long lines;

static void *count(void *in) {
	for (int c; (c = getc(in)) != EOF;)
		lines += c == '\n';
	return NULL;
}

int main(int argc, char **argv) {
	FILE *in, *out;
	if (argc != 3 || !(in = fopen(argv[1], "r")) || !(out = fopen(argv[2], "w"))) {
		perror("count");
		return 1;
	}

	pthread_t thread;
	if (pthread_create(&thread, NULL, count, in) || pthread_join(thread, NULL))
		return 1;

	struct addrinfo *address;
	struct passwd *user = getpwuid(getuid());
	fprintf(out, "%ld lines\nuser %s\nlocalhost %d\n", lines, user ? user->pw_name : "unknown",
		getaddrinfo("localhost", NULL, NULL, &address));
	return fclose(out) != 0;
}
