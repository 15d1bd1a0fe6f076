# The MongoDB connector. It is a module of its own, and is installed in the directory of connectors.
MONGODB := connectors/mongodb
.PHONY: mongodb mongodb-test bench-mongodb

build: mongodb
mongodb:
	@$(STATIC) $(GO) build -C $(MONGODB) -o $(abspath $(BIN))/connectors/mongodb .
	@$(BIN)/connectors/mongodb --descriptor > $(BIN)/connectors/mongodb.json

# It needs the programs of `make build`. The soak runs the long tests.
mongodb-test:
	NERVIX_PROGRAMS="$(abspath $(BIN))" $(GO) test -C $(MONGODB) -vet=off -count=1 .

bench-mongodb: build
	tools/servers.sh install
	NERVIX_PROGRAMS="$(abspath $(BIN))" $(GO) test -C $(MONGODB) -vet=off -run '^$$' -bench Snapshot -benchtime 3x .
